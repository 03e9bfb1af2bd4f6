package webtest

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/audits"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	cdpage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
)

// View is how a page is looked at.
type View struct {
	Wide, High int64 // CSS pixels
	Dark       bool
	Still      bool // prefers-reduced-motion
}

// Page is one tab, and the book that is kept of it.
type Page struct {
	t    testing.TB
	ctx  context.Context
	host string

	mu       sync.Mutex // guards what the browser's events add
	errors   []string   // on the console, and thrown
	foreign  []string   // requests to others than host
	policy   []string   // violations of the content security policy
	requests []string   // paths that were asked of host
}

// Page opens the page at address in a tab of its own.
func (b *Browser) Page(t testing.TB, address string, view View) *Page {
	t.Helper()
	where, err := url.Parse(address)
	require.NoError(t, err)
	ctx, cancel := chromedp.NewContext(b.ctx)
	t.Cleanup(cancel)
	p := &Page{t: t, ctx: ctx, host: where.Host}
	chromedp.ListenTarget(ctx, p.record)
	p.do(network.Enable(), log.Enable(), runtime.Enable(), audits.Enable())
	p.Look(view)
	p.do(chromedp.Navigate(address))
	return p
}

// Look changes the window and the user's preferences.
func (p *Page) Look(view View) {
	p.t.Helper()
	scheme, motion := "light", "no-preference"
	if view.Dark {
		scheme = "dark"
	}
	if view.Still {
		motion = "reduce"
	}
	p.do(chromedp.EmulateViewport(view.Wide, view.High), emulation.SetEmulatedMedia().WithFeatures([]*emulation.MediaFeature{
		{Name: "prefers-color-scheme", Value: scheme}, {Name: "prefers-reduced-motion", Value: motion},
	}))
}

// Reload opens the page again.
func (p *Page) Reload() {
	p.t.Helper()
	p.do(chromedp.Reload())
}

// do runs actions, each of which must work in time.
func (p *Page) do(actions ...chromedp.Action) {
	p.t.Helper()
	done := make(chan error, 1)
	go func() { done <- chromedp.Run(p.ctx, actions...) }()
	select {
	case err := <-done:
		require.NoError(p.t, err, "the browser")
	case <-time.After(timeout):
		require.FailNow(p.t, "the browser does not answer")
	}
}

// record keeps what the browser reports.
func (p *Page) record(event any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e := event.(type) {
	case *network.EventRequestWillBeSent:
		where, err := url.Parse(e.Request.URL)
		if err == nil && where.Host == p.host {
			p.requests = append(p.requests, where.RequestURI())
		} else if err != nil || where.Scheme != "data" && where.Scheme != "blob" { // the page made those itself
			p.foreign = append(p.foreign, e.Request.URL)
		}
	case *network.EventWebSocketCreated:
		p.foreign = append(p.foreign, e.URL)
	case *runtime.EventExceptionThrown:
		p.errors = append(p.errors, e.ExceptionDetails.Error())
	case *runtime.EventConsoleAPICalled:
		if e.Type == runtime.APITypeError || e.Type == runtime.APITypeWarning {
			p.errors = append(p.errors, fmt.Sprintf("console.%s:", e.Type))
			for _, a := range e.Args {
				p.errors = append(p.errors, string(a.Value)+a.Description)
			}
		}
	case *log.EventEntryAdded:
		if strings.Contains(e.Entry.Text, "Content Security Policy") {
			p.policy = append(p.policy, e.Entry.Text)
		} else if e.Entry.Level == log.LevelError || e.Entry.Level == log.LevelWarning {
			p.errors = append(p.errors, fmt.Sprintf("%s: %s %s", e.Entry.Source, e.Entry.Text, e.Entry.URL))
		}
	case *audits.EventIssueAdded:
		if e.Issue.Code == audits.InspectorIssueCodeContentSecurityPolicyIssue {
			p.policy = append(p.policy, fmt.Sprintf("%+v", e.Issue.Details.ContentSecurityPolicyIssueDetails))
		}
	}
}

// Clean fails the test if the page did anything that it must not do.
func (p *Page) Clean() {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	require.Empty(p.t, p.errors, "errors on the console")
	require.Empty(p.t, p.foreign, "requests to others than the node")
	require.Empty(p.t, p.policy, "violations of the content security policy")
	require.NotEmpty(p.t, p.requests, "requests to the node, as far as they were seen")
}

// Forgive forgets the errors so far: a test that took the node away expects some.
func (p *Page) Forgive() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.errors = nil
}

// Requests are the paths that were asked of the node so far.
func (p *Page) Requests() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]string(nil), p.requests...)
}

// Eval evaluates an expression in the page.
func Eval[T any](p *Page, expression string) (out T) {
	p.t.Helper()
	p.do(chromedp.Evaluate(expression, &out))
	return out
}

// Text is what the first element of a selector says; empty if there is none.
func (p *Page) Text(selector string) string {
	p.t.Helper()
	return Eval[string](p, fmt.Sprintf("document.querySelector(%q)?.textContent ?? ''", selector))
}

// Attr is an attribute of the first element of a selector; empty if it has none.
func (p *Page) Attr(selector, name string) string {
	p.t.Helper()
	return Eval[string](p, fmt.Sprintf("document.querySelector(%q)?.getAttribute(%q) ?? ''", selector, name))
}

// Count is how many elements a selector finds.
func (p *Page) Count(selector string) int {
	p.t.Helper()
	return Eval[int](p, fmt.Sprintf("document.querySelectorAll(%q).length", selector))
}

// Until waits until an expression of the page is true.
func (p *Page) Until(what, expression string) {
	p.t.Helper()
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	deadline := time.After(timeout)
	for !Eval[bool](p, "Boolean("+expression+")") {
		select {
		case <-tick.C:
		case <-deadline:
			require.FailNow(p.t, "waited in vain", "%s; the page says %q", what, Eval[string](p, "document.body.innerText"))
		}
	}
}

// Key presses a key, as "Tab" or "ArrowRight".
func (p *Page) Key(name string) {
	p.t.Helper()
	p.do(chromedp.KeyEvent(keys[name]))
}

var keys = map[string]string{
	"Tab": kb.Tab, "Enter": kb.Enter, "Home": kb.Home, "End": kb.End,
	"ArrowRight": kb.ArrowRight, "ArrowLeft": kb.ArrowLeft, "ArrowDown": kb.ArrowDown, "ArrowUp": kb.ArrowUp,
}

// Type types a text where the focus is.
func (p *Page) Type(text string) {
	p.t.Helper()
	p.do(chromedp.KeyEvent(text))
}

// Click clicks the first element of a selector.
func (p *Page) Click(selector string) {
	p.t.Helper()
	p.do(chromedp.Click(selector, chromedp.ByQuery))
}

// Follow clicks the first link of a selector, and waits for the page behind it.
func (p *Page) Follow(selector string) {
	p.t.Helper()
	p.do(chromedp.ActionFunc(func(ctx context.Context) error {
		_, err := chromedp.RunResponse(ctx, chromedp.Click(selector, chromedp.ByQuery))
		return err
	}))
}

// Screenshot writes a PNG of the window to a file; whole: of all of the page.
func (p *Page) Screenshot(file string, whole bool) {
	p.t.Helper()
	var image []byte
	p.do(chromedp.ActionFunc(func(ctx context.Context) (err error) {
		shot := cdpage.CaptureScreenshot().WithCaptureBeyondViewport(whole)
		if whole {
			_, _, _, _, _, size, err := cdpage.GetLayoutMetrics().Do(ctx)
			if err != nil {
				return err
			}
			shot = shot.WithClip(&cdpage.Viewport{Width: size.Width, Height: size.Height, Scale: 1})
		}
		image, err = shot.Do(ctx)
		return err
	}))
	require.NoError(p.t, os.WriteFile(file, image, 0o600))
}
