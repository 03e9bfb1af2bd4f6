package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// alertRules is deploy/prometheus/alerts.yml, as far as it matters here.
type alertRules struct {
	Groups []struct {
		Name  string
		Rules []struct {
			Alert, Expr, For    string
			Labels, Annotations map[string]string
		}
	}
}

// dashboard is deploy/grafana/logmesh.json, as far as it matters here.
type dashboard struct {
	Title  string
	UID    string
	Panels []struct {
		ID          int
		Type, Title string
		GridPos     struct{ H, W, X, Y int }
		Targets     []struct{ RefID, Expr string }
	}
}

func readRules(t require.TestingT) (r alertRules) {
	text, err := os.ReadFile(filepath.Join(deployDir, "prometheus", "alerts.yml"))
	require.NoError(t, err)
	require.NoError(t, yaml.Unmarshal(text, &r))
	return r
}

func readDashboard(t require.TestingT) (d dashboard) {
	text, err := os.ReadFile(filepath.Join(deployDir, "grafana", "logmesh.json"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &d))
	return d
}

// Each rule has what an alert needs, and leads to a section of docs/alerts.md.
func TestAlertRules(t *testing.T) {
	page, err := os.ReadFile("../../../docs/alerts.md")
	require.NoError(t, err)
	rules := readRules(t)
	require.NotEmpty(t, rules.Groups)
	for _, r := range rules.Groups[0].Rules {
		requireOwn(t, r.Expr)
		require.Regexp(t, `^Logmesh\w+$`, r.Alert)
		require.NotEmpty(t, metricNames(r.Expr), r.Alert)
		require.Contains(t, []string{"warning", "critical"}, r.Labels["severity"], r.Alert)
		require.NotEmpty(t, r.Annotations["summary"], r.Alert)
		id, ok := strings.CutPrefix(r.Annotations["runbook"], "docs/alerts.md#")
		require.True(t, ok, r.Alert)
		require.True(t, strings.Contains(id, "{{") || strings.Contains(string(page), "\n## "+id+"\n"), "docs/alerts.md has no %s", id)
	}
}

// requireOwn checks that an expression is only about nodes of logmesh, and not about every
// process that Prometheus scrapes.
func requireOwn(t *testing.T, expr string) {
	names := metricNames(expr)
	if slices.ContainsFunc(names, func(name string) bool { return !strings.HasPrefix(name, "logmesh_") }) {
		require.Contains(t, names, "logmesh_node_info", expr)
		require.Contains(t, expr, "and on (job, instance) ")
	}
}

// Panels do not lie on each other, and each shows something.
func TestDashboard(t *testing.T) {
	d := readDashboard(t)
	require.Equal(t, "logmesh", d.Title)
	ids, cells := map[int]bool{}, map[[2]int]string{}
	for _, p := range d.Panels {
		require.False(t, ids[p.ID], "panel %d twice", p.ID)
		ids[p.ID] = true
		require.Equal(t, p.Type != "row", len(p.Targets) > 0, p.Title)
		for _, target := range p.Targets {
			requireOwn(t, target.Expr)
		}
		require.LessOrEqual(t, p.GridPos.X+p.GridPos.W, 24, p.Title)
		for x := range p.GridPos.W {
			for y := range p.GridPos.H {
				at := [2]int{p.GridPos.X + x, p.GridPos.Y + y}
				require.Empty(t, cells[at], "%s lies on another panel", p.Title)
				cells[at] = p.Title
			}
		}
	}
}

func TestMetricNames(t *testing.T) {
	for expr, want := range map[string][]string{
		`a_b > 5e9`: {"a_b"},
		`sum by (le, x_y) (rate(a_b_bucket{c_d=~"e_f.*",g="h"}[5m])) / on (i_j) group_left (k) a_c == 0`:         {"a_b_bucket", "a_c"},
		`histogram_quantile(0.5, sum(rate(a_bucket[$__rate_interval]))) and b_c unless ignoring(d_e) f_g or h_i`: {"a_bucket", "b_c", "f_g", "h_i"},
	} {
		require.Equal(t, want, metricNames(expr), expr)
	}
}

var (
	promText  = regexp.MustCompile(`"[^"]*"|\{[^}]*\}|\[[^\]]*\]`)
	promLists = regexp.MustCompile(`\b(by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)`)
	promWord  = regexp.MustCompile(`[a-zA-Z_:][\w:]*\s*\(?`)
)

// metricNames returns the metrics in a PromQL expression: all words except
// functions, operators and labels.
func metricNames(expr string) (names []string) {
	expr = promLists.ReplaceAllString(promText.ReplaceAllString(expr, ""), " ")
	for _, word := range promWord.FindAllString(expr, -1) {
		word = strings.TrimSpace(word)
		isFunction := strings.HasSuffix(word, "(")
		isOperator := slices.Contains([]string{"and", "or", "unless", "bool", "offset", "e9"}, word)
		if !isFunction && !isOperator {
			names = append(names, word)
		}
	}
	return names
}

// atTimes has the metrics that a scrape does not always have.
var atTimes = map[string]string{
	"logmesh_group_member_rtt_seconds": "with other members",
	"logmesh_catchup_left_seconds":     "while a catch-up runs",
	"logmesh_feed_children":            "with replicas",
	"logmesh_feed_places":              "with replicas",
	"logmesh_feed_replicas":            "with replicas",
	"logmesh_feed_stale_replicas":      "with replicas",
	"logmesh_feed_lag_seconds":         "with replicas",
	"logmesh_feed_version_replicas":    "with replicas",
}

// deployed checks that a scrape has every metric that the alert rules and the
// dashboard read.
func deployed(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: deployed SCRAPE")
	}
	scraped := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^# TYPE (\S+) (\S+)$`).FindAllStringSubmatch(ts.ReadFile(args[0]), -1) {
		scraped[m[1]] = true
		if m[2] == "histogram" {
			scraped[m[1]+"_bucket"] = true
		}
	}
	var exprs, missing []string
	for _, r := range readRules(scriptT{ts}).Groups[0].Rules {
		exprs = append(exprs, r.Expr)
	}
	for _, p := range readDashboard(scriptT{ts}).Panels {
		for _, target := range p.Targets {
			exprs = append(exprs, target.Expr)
		}
	}
	for _, expr := range exprs {
		for _, name := range metricNames(expr) {
			if !scraped[name] && atTimes[name] == "" {
				missing = append(missing, fmt.Sprintf("%s in %s", name, expr))
			}
		}
	}
	if len(exprs) < 50 || len(missing) > 0 {
		ts.Fatalf("of %d expressions, these read what no node tells:\n%s", len(exprs), strings.Join(missing, "\n"))
	}
}

// scriptT lets require fail a script.
type scriptT struct{ ts *testscript.TestScript }

func (t scriptT) Errorf(format string, args ...any) { t.ts.Logf(format, args...) }
func (t scriptT) FailNow()                          { t.ts.Fatalf("see above") }
