package integration_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/admin"
	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/internal/ops/web/webtest"
	"github.com/logmesh/logmesh/internal/testing/longtest"
	"github.com/logmesh/logmesh/logmeshtest"
)

// The page in examples/browser shows a table live.
func TestBrowserExample(t *testing.T) {
	longtest.Skip(t)
	const own = "0123456789abcdef"
	g := logmeshtest.New(t, 1).Member(0)
	token, err := g.NewToken(t.Context(), "page", logmesh.RightRead, 0)
	require.NoError(t, err)
	files := httptest.NewServer(http.FileServer(http.Dir("../../../examples/browser")))
	t.Cleanup(files.Close)
	node := httptest.NewServer(admin.New(g.Node(), g, admin.Options{Token: own, Origins: []string{files.URL}}))
	t.Cleanup(node.Close)
	c, err := client.New(client.Config{Addrs: []string{node.URL}, Token: own})
	require.NoError(t, err)
	require.NoError(t, c.Put(t.Context(), "<b>a</b>", []byte("1")))

	p := webtest.Open(t).Page(t, files.URL, webtest.View{Wide: 800, High: 600})
	shows := func(text string) {
		p.Until(text, fmt.Sprintf(`document.querySelector('tbody').textContent === %q`, text))
	}
	webtest.Eval[string](p, fmt.Sprintf(`form.node.value = %q; form.token.value = %q`, node.URL, token))
	p.Click("button")
	shows(`"<b>a</b>""MQ=="`)
	require.NoError(t, c.Put(t.Context(), "<b>a</b>", []byte("2")))
	shows(`"<b>a</b>""Mg=="`)
	node.CloseClientConnections()
	require.NoError(t, c.Commit(t.Context(), client.Delete("<b>a</b>"), client.Set("b", []byte("3"))))
	shows(`"b""Mw=="`)
	for _, address := range p.Requests() {
		require.NotContains(t, address, token)
	}
}
