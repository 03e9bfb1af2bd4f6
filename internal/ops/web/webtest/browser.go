// Package webtest controls a headless Chromium in tests of the page. It records forbidden
// actions of the page: errors on the console, requests to other hosts than the node, and
// violations of the content security policy.
//
// Without Chromium, a test is skipped. With BROWSER_TESTS=required, which .ci/run sets, it
// fails.
package webtest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
)

const (
	requiredEnv = "BROWSER_TESTS"    // required: a missing browser is a failure
	pathEnv     = "LOGMESH_CHROMIUM" // the program, if it is none of names
	timeout     = 60 * time.Second   // for every expected event, also on a busy machine
	pollEvery   = 50 * time.Millisecond
)

var names = []string{"chromium", "chromium-browser", "google-chrome", "google-chrome-stable"}

// Browser is a process of Chromium with its own profile. It ends with the test.
type Browser struct{ ctx context.Context }

// Open starts a browser. It skips the test if there is none.
func Open(t testing.TB) *Browser {
	t.Helper()
	program := find(t)
	profile, err := os.MkdirTemp("", "logmesh-browser-")
	require.NoError(t, err)
	t.Cleanup(func() { removeAll(t, profile) })
	options := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath(program), chromedp.UserDataDir(profile),
		chromedp.Headless, chromedp.NoFirstRun, chromedp.NoDefaultBrowserCheck, chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.WSURLReadTimeout(timeout),
		chromedp.Flag("force-color-profile", "srgb"),
	}
	// These flags prevent requests by the browser itself.
	for _, flag := range []string{
		"disable-quic", "disable-background-networking", "disable-component-update", "disable-sync", "disable-default-apps",
		"disable-extensions", "disable-domain-reliability", "disable-client-side-phishing-detection", "metrics-recording-only",
		"safebrowsing-disable-auto-update", "disable-dev-shm-usage", "disable-background-timer-throttling",
	} {
		options = append(options, chromedp.Flag(flag, true))
	}
	allocator, end := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, cancel := chromedp.NewContext(allocator, chromedp.WithErrorf(func(string, ...any) {})) // it reports events that it does not know yet
	t.Cleanup(func() {
		_ = chromedp.Cancel(ctx) // this closes the browser, waits, and kills it if necessary
		cancel()
		end()
	})
	require.NoError(t, chromedp.Run(ctx), "start %s", program)
	return &Browser{ctx: ctx}
}

// removeAll removes a profile. Processes of the browser that are about to end may still
// write there.
func removeAll(t testing.TB, dir string) {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	var err error
	for range 100 {
		if err = os.RemoveAll(dir); err == nil {
			return
		}
		<-tick.C
	}
	t.Errorf("remove the browser's profile: %v", err)
}

func find(t testing.TB) string {
	t.Helper()
	candidates := names
	if path := os.Getenv(pathEnv); path != "" {
		candidates = []string{path}
	}
	for _, name := range candidates {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	missing := fmt.Sprintf("no browser: none of %v is installed; %s=PROGRAM names another", candidates, pathEnv)
	if os.Getenv(requiredEnv) == "required" {
		t.Fatal(missing)
	}
	t.Skip(missing)
	return ""
}
