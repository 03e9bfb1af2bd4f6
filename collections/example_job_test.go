package collections_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
	"github.com/logmesh/logmesh/machine/machinetest"
)

// A report each night at three in Berlin. Each member runs this code, and each night has one job.
func ExampleQueue_Every() {
	shop := machine.New("shop")
	reports := collections.NewQueue[time.Time](shop, "reports")
	group := machinetest.New(shop) // or a *logmesh.Group
	ctx, stop := context.WithTimeout(context.Background(), 10*time.Millisecond)
	defer stop()

	nightly := collections.Schedule{Name: "nightly", Cron: "0 3 * * *", Zone: "Europe/Berlin"}
	go reports.Work(ctx, group, writeReport) //nolint:errcheck // it ends with ctx
	err := reports.Every(ctx, group, nightly, func(night time.Time) time.Time { return night })

	fmt.Println(err)
	// Output: context deadline exceeded
}

func writeReport(context.Context, collections.Job[time.Time]) error { return nil }

// A key keeps a job from being added twice, and a priority lets a job overtake others.
func ExampleQueue_SubmitWith() {
	post := machine.New("post")
	mails := collections.NewQueue[string](post, "mails")
	group := machinetest.New(post)
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	err := group.Update(ctx, func(tx *machine.Tx) error {
		mails.SubmitWith(tx, "newsletter", collections.JobOptions{Key: "news for ada"})
		mails.SubmitWith(tx, "newsletter again", collections.JobOptions{Key: "news for ada"})
		mails.SubmitWith(tx, "new password", collections.JobOptions{Priority: 1})
		mails.Add(tx, "goodbye")
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	_ = mails.Work(ctx, group, func(_ context.Context, j collections.Job[string]) error {
		if fmt.Println(j.Value); j.Value == "goodbye" {
			stop()
		}
		return nil
	})
	// Output:
	// new password
	// newsletter
	// goodbye
}

// A job that fails is tried again every 10 ms.
func ExampleQueueOptions_backoff() {
	post := machine.New("post")
	mails := collections.NewQueue[string](post, "mails").With(collections.QueueOptions{Backoff: 10 * time.Millisecond, MaxBackoff: 10 * time.Millisecond})
	group := machinetest.New(post)
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	if err := group.Update(ctx, func(tx *machine.Tx) error { mails.Add(tx, "welcome"); return nil }); err != nil {
		log.Fatal(err)
	}
	_ = mails.Work(ctx, group, func(_ context.Context, j collections.Job[string]) error {
		if j.Tries < 3 {
			return errors.New("the mail server is away")
		}
		fmt.Println(j.Value, "sent in try", j.Tries)
		stop()
		return nil
	})
	// Output: welcome sent in try 3
}

// Only one member cleans up, and the others do not wait for it. If its process ends, the lock is free after 5 s.
func ExampleLock_TryDo() {
	shop := machine.New("shop")
	cleanup := collections.NewLock(shop, "cleanup").With(collections.LockOptions{Lease: 5 * time.Second})
	group := machinetest.New(shop)

	err := cleanup.TryDo(context.Background(), group, "first", func(ctx context.Context, _ uint64) error {
		err := cleanup.TryDo(ctx, group, "second", func(context.Context, uint64) error { return nil })
		fmt.Println("second:", errors.Is(err, collections.ErrHeld))
		return nil
	})
	fmt.Println("first:", err)
	// Output:
	// second: true
	// first: <nil>
}
