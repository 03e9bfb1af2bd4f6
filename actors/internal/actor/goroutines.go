package actor

import "time"

// maxIdle is the number of goroutines of a group that wait for work.
const maxIdle = 32

// goroutines is the Scheduler of the program. It runs code on goroutines that have run other code, if
// one is idle. The stack of a new goroutine grows several times during one message, which takes longer
// than most messages do.
type goroutines struct {
	work  chan func()     // without a buffer: only an idle goroutine receives
	idle  chan struct{}   // has a value for each idle goroutine
	ended <-chan struct{} // closed when the group stops. No goroutine is idle then
}

// Goroutines returns the Scheduler of the program. Its idle goroutines end when ended is closed.
func Goroutines(ended <-chan struct{}) Scheduler {
	return goroutines{work: make(chan func()), idle: make(chan struct{}, maxIdle), ended: ended}
}

func (g goroutines) Now() time.Time              { return time.Now() }
func (g goroutines) Dispatch(_ string, f func()) { g.Go(f) }
func (g goroutines) End(_ error, stop func())    { go stop() }

func (g goroutines) AfterFunc(d time.Duration, f func()) func() {
	t := time.AfterFunc(d, f)
	return func() { t.Stop() }
}

func (g goroutines) Go(f func()) {
	select {
	case g.work <- f:
	default:
		go g.run(f)
	}
}

// run calls f, and then what other calls of Go bring.
func (g goroutines) run(f func()) {
	for {
		f()
		select {
		case g.idle <- struct{}{}:
		default:
			return
		}
		select {
		case f = <-g.work:
			<-g.idle
		case <-g.ended:
			return
		}
	}
}
