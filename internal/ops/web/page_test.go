package web_test

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/web"
	"github.com/logmesh/logmesh/internal/ops/web/webtest"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/machine/machinetest"
)

var screenshots = flag.String("screenshots", "", "`directory` for screenshots of every scene, to look at")

var (
	light = webtest.View{Wide: 1280, High: 900}
	dark  = webtest.View{Wide: 1280, High: 900, Dark: true}
)

// TestPage shows what a made-up node says in one browser.
func TestPage(t *testing.T) {
	longtest.Skip(t)
	b := webtest.Open(t)
	for _, test := range []struct {
		name  string
		run   func(*testing.T, *webtest.Browser)
		waits bool
	}{
		{"Scenes", testScenes, false},
		{"EmptyLog", testEmptyLog, false},
		{"HostileText", testHostileText, false},
		{"MapKeyboard", testMapKeyboard, false},
		{"AlertHelp", testAlertHelp, false},
		{"Away", testAway, true},
		{"HungNode", testHungNode, true},
		{"QuietNode", testQuietNode, true},
		{"Token", testToken, false},
		{"Rights", testRights, false},
		{"Replicas", testReplicas, false},
		{"Paths", testPaths, false},
		{"Theme", testTheme, false},
		{"Still", testStill, false},
		{"Tables", testTables, false},
		{"Proxied", testProxied, false},
		{"Refused", testRefused, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			if test.waits {
				t.Parallel()
			}
			test.run(t, b)
		})
	}
}

// looks are the windows in which every scene is shown.
var looks = []struct {
	name string
	webtest.View
}{
	{"light", light},
	{"dark", dark},
	{"phone", webtest.View{Wide: 360, High: 740}},
	{"phone-dark", webtest.View{Wide: 360, High: 740, Dark: true}},
	{"huge", webtest.View{Wide: 1900, High: 1000}},
}

// said is an expression that is true once the page shows the members and says phase.
func said(phase string) string {
	return fmt.Sprintf(`document.querySelector('#phase')?.textContent === %q && document.querySelectorAll('#members tr').length === 5`, phase)
}

// testScenes: each state of a node is shown, in light and dark, on a wide screen and
// on a narrow one, which never scrolls sideways.
func testScenes(t *testing.T, b *webtest.Browser) {
	for _, scene := range []struct {
		name    string
		picture api.Picture
		phase   string
	}{
		{"catching-up", catchingUp(0.56), "catching up"},
		{"online", caughtUp(), "online"},
		{"no-quorum", noQuorum(), "no quorum"},
		{"restricted", restricted(), "online"},
		{"relayed", relayed(), "online"},
	} {
		f := newFake(t, scene.picture)
		f.last = []logmesh.SyncStatus{*caughtUp().Sync}
		f.events = []event{
			{"phase", "joining: asking peers what they have"},
			{"peer-bonded", "…hRa7Q is connected"},
			{"sync-started", "8,187 blocks are missing"},
			{"leader", "…hRa7Q leads term 7"},
		}
		p := b.Page(t, f.URL, light)
		p.Until(scene.name, said(scene.phase))
		p.Until("events", `document.querySelectorAll('#events li').length === 4`)
		p.Until("the last catch-up", `document.querySelectorAll('#sessions .stack i').length === 4`)
		for _, look := range looks {
			p.Look(look.View)
			shoot(p, scene.name+"-"+look.name)
			require.LessOrEqual(t, webtest.Eval[int](p, "document.documentElement.scrollWidth"), int(look.Wide), look.name)
		}
		p.Clean()
	}
}

func shoot(p *webtest.Page, name string) {
	if *screenshots != "" {
		p.Screenshot(filepath.Join(*screenshots, name+".png"), true)
	}
}

// testEmptyLog: a log without blocks has no map, and no empty space where it would be.
func testEmptyLog(t *testing.T, b *webtest.Browser) {
	f := newFake(t, emptyLog())
	p := b.Page(t, f.URL, light)
	p.Until("online", said("online"))
	const high = `document.querySelector('#map-title').closest('.card').offsetHeight`
	shoot(p, "empty")
	require.Less(t, webtest.Eval[int](p, high), 100)
	f.set(group())
	p.Until("the map comes with the first block", high+" > 200")
	f.set(caughtUp())
	p.Until("and that of a catch-up", `document.querySelectorAll('#legend-peers button').length === 4`)
	p.Clean()
}

// testPaths: the table and the graph say how each member is reached.
func testPaths(t *testing.T, b *webtest.Browser) {
	p := b.Page(t, newFake(t, relayed()).URL, light)
	p.Until("online", said("online"))
	shoot(p, "paths")
	for row, says := range []string{
		"tcp, direct.*this node relays 1 connection for it", "tcp, direct",
		"through the relay .*hRa7Q.*relay at /ip4/192.0.2.1/tcp/4001no spare relay; hole punching failed: no answer", "quic-v1, direct, punched",
	} {
		require.Regexp(t, says, p.Text(fmt.Sprintf("#members tr:nth-child(%d) .how", row+1)))
	}
	require.Equal(t, 1, p.Count(".edge.relayed"))
	require.Contains(t, p.Text("#members-sub"), "this node relays for 2 peers")
	p.Clean()
}

// testHostileText: whatever a peer may call itself or answer stays text.
func testHostileText(t *testing.T, b *webtest.Browser) {
	f := newFake(t, hostile())
	last := hostile().Sync
	last.Finished = true
	f.last = []logmesh.SyncStatus{*last}
	f.events = []event{{attack, attack}}
	p := b.Page(t, f.URL, light)
	p.Until("the attacks are shown", `document.body.textContent.split('window.hit=1').length > 12`)
	p.Until("the last catch-up and the event are shown", `document.querySelectorAll('#sessions li p strong, #events li code').length === 2`)
	require.Equal(t, attack, p.Text("#alerts .alert-text"))
	require.Equal(t, attack, p.Text("#events li code"))
	require.Equal(t, attack, p.Text("#mesh th"))
	require.Equal(t, attack, p.Text("#members .node-name bdi"))
	require.Contains(t, p.Text("#who-node"), "(\u2068"+attack+"\u2069)")
	require.Equal(t, "12 received, 1 missed", p.Text("#mesh td:last-child"))
	require.False(t, webtest.Eval[bool](p, "'hit' in window"), "an attack ran")
	require.Equal(t, 3, p.Count("script"), "the page's own")
	require.Equal(t, 1, p.Count("img"), "the page's own")
	require.Zero(t, p.Count("b"))
	require.Equal(t, "TypeError", webtest.Eval[string](p, `(() => { try { document.body.innerHTML = '<i>'; } catch (e) { return e.name; } })()`),
		"the policy forbids that strings become HTML")
}

// testMapKeyboard: the block map is walked with the arrow keys, and told in words.
func testMapKeyboard(t *testing.T, b *webtest.Browser) {
	p := b.Page(t, newFake(t, catchingUp(0.56)).URL, light)
	p.Until("the map", said("catching up"))
	for range 20 { // a few controls come before it
		if p.Key("Tab"); webtest.Eval[string](p, "document.activeElement.id") == "map-focus" {
			break
		}
	}
	require.Equal(t, "map-focus", webtest.Eval[string](p, "document.activeElement.id"), "Tab comes to the map")
	require.Equal(t, "solid", webtest.Eval[string](p, "getComputedStyle(document.activeElement).outlineStyle"), "the focus is seen")
	words := func() string {
		told := p.Attr("#map-focus", "aria-valuetext")
		require.Equal(t, told, p.Text("#map-tip"), "what is seen is what is told")
		return told
	}
	require.Equal(t, "blocks 0–15: applied, here before", words())
	p.Key("ArrowDown")
	require.Equal(t, "blocks 1,024–1,039: applied, from B …TwM4Xe", words())
	p.Key("ArrowRight")
	require.Contains(t, words(), "blocks 1,040–1,055: ")
	p.Key("ArrowUp")
	p.Key("ArrowLeft")
	require.Contains(t, words(), "blocks 0–15: ")
	p.Key("ArrowLeft")
	require.Contains(t, words(), "blocks 0–15: ", "there is nothing before the first")
	p.Key("End")
	require.Equal(t, "blocks 8,176–8,186: missing", words(), "the last cell is shorter")
	shoot(p, "keyboard")

	p.Key("Tab")
	p.Key("Enter")
	require.Equal(t, "true", p.Attr("#legend-peers button", "aria-pressed"), "one peer's cells alone")
	p.Clean()
}

// testAlertHelp: what an alert means is shown in its place.
func testAlertHelp(t *testing.T, b *webtest.Browser) {
	p := b.Page(t, newFake(t, noQuorum()).URL, light)
	p.Until("no quorum", said("no quorum"))
	p.Click("#alerts summary")
	p.Until("the help is there", `document.querySelector('#alerts .meaning').textContent.includes('fewer than a majority of the voters')`)
	require.NotContains(t, p.Text("#alerts .meaning"), "](", "links are told as text")
	require.NotContains(t, p.Text("#alerts .meaning"), "disk-slow", "it is one section alone")
	shoot(p, "help")
	p.Clean()
}

// testAway: when a node does not answer, the page says for how long, and goes on when
// the node is back.
func testAway(t *testing.T, b *webtest.Browser) {
	f := newFake(t, caughtUp())
	p := b.Page(t, f.URL, light)
	p.Until("online", said("online"))
	require.Equal(t, "live", p.Text("#link-text"))

	f.away(true)
	p.Until("it says so", `/^no answer for \d+ s$/.test(document.querySelector('#link-text').textContent)`)
	require.Equal(t, "away", p.Attr("body", "data-link"))
	p.Until("it is grey", `getComputedStyle(document.querySelector('main')).filter === 'grayscale(1)'`)
	shoot(p, "away")

	f.away(false)
	p.Until("it is back", `document.querySelector('#link-text').textContent === 'live'`)
	f.set(noQuorum())
	p.Until("new pictures come", said("no quorum"))
	p.Forgive()
	p.Clean()
}

// testHungNode: a node that takes connections and says nothing is away, too.
func testHungNode(t *testing.T, b *webtest.Browser) {
	f := newFake(t, caughtUp())
	p := b.Page(t, f.URL, light)
	p.Until("online", said("online"))
	f.hang(true)
	p.Until("it says so", `document.body.dataset.link === 'away'`)
	f.hang(false)
	p.Until("it is back", `document.body.dataset.link === 'live'`)
}

// testQuietNode: a picture comes only when something has changed. Silence alone does
// not mean that the node is away.
func testQuietNode(t *testing.T, b *webtest.Browser) {
	f := newFake(t, caughtUp())
	p := b.Page(t, f.URL, light)
	p.Until("online", said("online"))
	p.Until("the page asks whether the node lives", `performance.getEntriesByType('resource').some((r) => r.name.endsWith('/livez'))`)
	require.Equal(t, "live", p.Attr("body", "data-link"))
	require.Equal(t, "live", p.Text("#link-text"))
	p.Clean()
}

// testToken: it is asked for once, kept for the tab, and sent in a header alone.
func testToken(t *testing.T, b *webtest.Browser) {
	f := newFake(t, caughtUp())
	f.token = "token-of-this-test"
	p := b.Page(t, f.URL, light)
	p.Until("the token is asked for", `document.querySelector('#token').open`)
	p.Type("wrong")
	p.Key("Enter")
	p.Until("a wrong one is told", `document.querySelector('#token').open && document.querySelector('#token-why').textContent.includes('not the one')`)
	shoot(p, "token")
	p.Type(f.token)
	p.Key("Enter")
	p.Until("online", said("online"))
	require.False(t, webtest.Eval[bool](p, `document.querySelector('#token').open`))
	p.Reload()
	p.Until("online again without a question", said("online"))
	require.False(t, webtest.Eval[bool](p, `document.querySelector('#token').open`))
	for _, path := range p.Requests() {
		require.NotContains(t, path, f.token, "the token stands in no address")
	}
	p.Forgive() // the browser writes each 401 on the console
	p.Clean()
}

// noReplicas answers the page's question for the replicas.
type noReplicas struct{ api.Fleet }

func (noReplicas) Replicas(context.Context) (logmesh.Replicas, error) {
	return logmesh.Replicas{List: []logmesh.ReplicaStatus{}}, nil
}

// pageToken is a token of the group that may read, until the test revokes it.
type pageToken struct {
	api.AccessControl
	gone atomic.Bool
}

func (a *pageToken) TokenRight(secret string) (name string, r logmesh.Right, ok bool) {
	return "page", logmesh.RightRead, secret == "lmtok_page" && !a.gone.Load()
}

func (a *pageToken) CheckScopedToken(_ context.Context, secret string) (string, logmesh.Right, *logmesh.Scope, error) {
	if secret == "lmtok_scoped" {
		return "oslo", logmesh.RightRead, &logmesh.Scope{Tables: []string{"shop.config"}}, nil
	}
	name, right, ok := a.TokenRight(secret)
	if !ok {
		return "", 0, nil, &logmesh.RefusedError{Reason: "the token is unknown, was revoked or has ended"}
	}
	return name, right, nil, nil
}

// testRights: a restricted group shows the rights of its members. A token of the group that may read opens all of the
// page. When it is revoked, the page asks for another one and says why.
func testRights(t *testing.T, b *webtest.Browser) {
	now, token := restricted(), &pageToken{}
	node := httptest.NewServer(api.NewServer(api.Node{
		Web: web.New(), Events: noEvents{}, Fleet: noReplicas{}, Tables: machinetest.New(), Access: token, AskToken: true,
		Status: func() logmesh.Status {
			st := now.Status
			if token.gone.Load() {
				st.Committed++ // by the revocation
			}
			return st
		},
		Peers: func() []logmesh.PeerStatus { return now.Peers },
		Syncs: func(int) []logmesh.SyncStatus { return []logmesh.SyncStatus{*now.Sync} },
	}, "127.0.0.1:1"))
	t.Cleanup(func() {
		node.CloseClientConnections()
		node.Close()
	})
	p := b.Page(t, node.URL, light)
	p.Until("the token is asked for", `document.querySelector('#token').open`)
	require.Contains(t, p.Text("#token-why"), "logmesh token new NAME")
	p.Type("lmtok_scoped")
	p.Key("Enter")
	p.Until("a token with a scope is refused", `document.querySelector('#token').open && document.querySelector('#token-why').textContent.includes('oslo may not')`)
	p.Type("lmtok_page")
	p.Key("Enter")
	p.Until("online", said("online"))
	p.Forgive() // the browser writes each 401 on the console
	require.Contains(t, p.Text("#figures"), "observermay read")
	require.Equal(t, "operate", p.Text("#members tr:first-child td:nth-child(3)"))
	require.Regexp(t, `^readuntil \d May 2031, \d\d:00 .+$`, p.Text("#members tr:last-child td:nth-child(3)"))
	p.Click("#rows-title")
	p.Until("the tables", `document.querySelector('#rows-sub').textContent === 'no table has rows'`)
	p.Until("the last catch-up", `document.querySelectorAll('#sessions .stack i').length === 4`)
	p.Follow("#api")
	require.Contains(t, p.Text("body"), `"openapi"`)
	p.Clean()

	p = b.Page(t, node.URL, light)
	p.Until("the token is asked for in another tab", `document.querySelector('#token').open`)
	p.Type("lmtok_page")
	p.Key("Enter")
	p.Until("online", said("online"))
	token.gone.Store(true)
	p.Until("the token is asked for again", `document.querySelector('#token').open`)
	require.Equal(t, "the token is unknown, was revoked or has ended; an operator can make another one: logmesh token new NAME", p.Text("#token-why"))
	shoot(p, "revoked")

	p = b.Page(t, newFake(t, caughtUp()).URL, light)
	p.Until("online", said("online"))
	require.True(t,
		webtest.Eval[bool](p, `document.querySelector('#members-right').hidden && document.querySelector('#members td:nth-child(3)').hidden`),
		"an open group has no rights")
	p.Clean()
}

// testTables: rows are read when somebody asks for them, a page at a time.
func testTables(t *testing.T, b *webtest.Browser) {
	p := b.Page(t, newFake(t, caughtUp()).URL, light)
	p.Until("online", said("online"))
	require.NotContains(t, p.Requests(), "/v1/tables")
	p.Click("#rows-title")
	p.Until("a row", `document.querySelectorAll('#rows tr').length === 1`)
	require.Equal(t, `<i>accounts {"Balance": 5}`, strings.Join(strings.Fields(p.Text("#rows tr")), " "))
	p.Click("#rows-more")
	p.Until("the second page", `document.querySelectorAll('#rows tr').length === 2 && document.querySelector('#rows-more').hidden`)
	require.Contains(t, p.Text("#rows tr:last-child"), "<i>accounts -_8")
	shoot(p, "tables")
	p.Clean()
}

// noEvents is a journal in which nothing happens.
type noEvents struct{}

func (noEvents) EventsAfter(uint64) ([]logmesh.Event, <-chan struct{}) { return nil, nil }
func (noEvents) LastEvent() uint64                                     { return 0 }

// testProxied: a proxy can serve the page under a path, with or without the final slash. This one
// sends the node's Host, and lets only visitors with its cookie pass.
func testProxied(t *testing.T, b *webtest.Browser) {
	now := caughtUp()
	node := httptest.NewServer(api.NewServer(api.Node{
		Web: web.New(), Events: noEvents{}, Fleet: noReplicas{}, Tables: machinetest.New(),
		Status: func() logmesh.Status { return now.Status },
		Peers:  func() []logmesh.PeerStatus { return now.Peers },
		Syncs:  func(int) []logmesh.SyncStatus { return nil },
	}, "127.0.0.1:1"))
	to, err := url.Parse(node.URL)
	require.NoError(t, err)
	forward := http.StripPrefix("/ops/logmesh", &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to) }})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := r.Cookie("visitor"); err != nil && !strings.HasSuffix(strings.TrimSuffix(r.URL.Path, "/"), "/logmesh") {
			http.Error(w, "log in first", http.StatusUnauthorized)
			return
		}
		http.SetCookie(w, &http.Cookie{Name: "visitor", Value: "1", Path: "/"})
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(func() {
		for _, s := range []*httptest.Server{proxy, node} {
			s.CloseClientConnections()
			s.Close()
		}
	})
	for _, path := range []string{"/ops/logmesh/", "/ops/logmesh", "/ops/logmesh?x=1#rows-title"} {
		p := b.Page(t, proxy.URL+path, light)
		p.Until("online", said("online"))
		p.Forgive() // the browser may ask for files of the wrong path before it has the right one
		p.Click("#rows-title")
		p.Until("the tables", `document.querySelector('#rows-sub').textContent === 'no table has rows'`)
		require.Equal(t, proxy.URL+"/ops/logmesh/v1/openapi.json", webtest.Eval[string](p, "document.querySelector('footer a').href"))
		p.Clean()
	}
}

// testRefused: the page says why the node refuses its requests, and what to do.
func testRefused(t *testing.T, b *webtest.Browser) {
	mux := http.NewServeMux()
	mux.Handle("/", web.New())
	mux.HandleFunc("/v1/", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, `{"code":"forbidden","error":"host <i>","hint":"use --http-host"}`)
	})
	f := httptest.NewServer(mux)
	defer f.Close()
	p := b.Page(t, f.URL, light)
	p.Until("the reason", `document.querySelector('#detail').textContent === 'the node answers 403: host <i>: use --http-host'`)
	require.Equal(t, "the node answers 403", p.Text("#link-text"))
	p.Forgive()
	p.Clean()
}

// testTheme: the system's scheme holds until one is chosen, which is kept.
func testTheme(t *testing.T, b *webtest.Browser) {
	p := b.Page(t, newFake(t, caughtUp()).URL, dark)
	p.Until("online", said("online"))
	ground := func() string { return webtest.Eval[string](p, "getComputedStyle(document.body).backgroundColor") }
	atNight := ground()
	p.Look(light)
	byDay := ground()
	require.NotEqual(t, atNight, byDay)
	p.Click("#theme")
	require.Equal(t, byDay, ground())
	p.Click("#theme")
	require.Equal(t, atNight, ground(), "dark was chosen, whatever the system says")
	require.Contains(t, p.Attr("#theme", "aria-label"), "dark")
	p.Reload()
	p.Until("online", said("online"))
	require.Equal(t, atNight, ground(), "it is kept")
	p.Clean()
}

// testStill: nothing moves for those who asked for it.
func testStill(t *testing.T, b *webtest.Browser) {
	p := b.Page(t, newFake(t, catchingUp(0.5)).URL, webtest.View{Wide: 1280, High: 900})
	p.Until("catching up", said("catching up"))
	running := "document.getAnimations().length > 0"
	p.Until("links that are busy move", running)
	p.Look(webtest.View{Wide: 1280, High: 900, Still: true})
	p.Until("nothing moves", "!("+running+")")
	p.Clean()
}
