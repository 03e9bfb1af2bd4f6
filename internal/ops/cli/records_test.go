package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/logmesh/logmesh/internal/ops/api"
)

func TestIsExact(t *testing.T) {
	for text, want := range map[string]bool{
		`"\ud83d\ude00"`: true, `"\uD83D\uDE00 \ufffd"`: true, `"\\ud83d"`: true, `"\\\\ud83d\u00e9"`: true, "\"\ufffd\"": true,
		`"\ud83d"`: false, `"\ude00\ud83d"`: false, `"\ud83d\ud83d\ude00"`: false, `"\\\ud83d"`: false, `"\udfff x"`: false,
	} {
		require.Equal(t, want, isExact([]byte(text)), text)
	}
}

// isExact accepts only lines whose text is read back unchanged, with any escapes.
func TestExactTextStays(t *testing.T) {
	part := rapid.SampledFrom([]string{`\ud83d`, `\ude00`, `\\`, `\ufffd`, `\u00e9`, "é", "x"})
	rapid.Check(t, func(t *rapid.T) {
		parts := rapid.SliceOfN(part, 0, 8).Draw(t, "parts")
		line := `"` + strings.Join(parts, "") + `"`
		var text string
		require.NoError(t, json.Unmarshal([]byte(line), &text))
		replaced := strings.Count(text, "\ufffd") - strings.Count(strings.Join(parts, " "), `\ufffd`)
		require.Equal(t, replaced == 0, isExact([]byte(line)), "%q", line)
	})
}

// readRecords returns the records in a text, as key=value.
func readRecords(saved string) (got []string, err error) {
	err = records{name: "file", r: strings.NewReader(saved)}.read(func(f importItem) error {
		got = append(got, f.key+"="+string(f.value))
		return nil
	})
	return got, err
}

// Records have any layout, and may come from Consul and etcd.
func TestRecords(t *testing.T) {
	for name, saved := range map[string]string{
		"lines":            `{"key":"a","value":"1"}` + "\n" + `{"key":"b","value":""}`,
		"blank lines":      "\n\n" + `{"key":"a","value":"1"}` + " \r\n\r\n" + `{"value_base64":"","key":"b"}` + "\r\n\r\n",
		"line ends of old": `{"key":"a","value":"1"}` + "\r" + `{"key":"b","value":""}` + "\r",
		"an array":         "\ufeff[\n" + `{"key":"a","value":"1"},{"key":"b","value":""}` + "]\n",
		"layout":           "{\n\t\"key\": \"a\",\n\t\"value\": \"1\"\n}\n{\n\t\"key\": \"b\",\n\t\"value\": \"\"\n}",
		"Consul":           `[{"key":"a","flags":0,"value":"MQ=="},{"key":"b","flags":18446744073709551615,"value":""}]`,
		"API of Consul": `[{"LockIndex":0,"Key":"a","Flags":0,"Value":"MQ==","CreateIndex":9,"ModifyIndex":9},` +
			`{"LockIndex":0,"Key":"b","Flags":0,"Value":null,"CreateIndex":9,"ModifyIndex":9}]`,
		"etcd": `{"header":{"cluster_id":14841639068965178418,"revision":4},"kvs":[{"key":"YQ==","create_revision":2,"mod_revision":2,"version":1,"value":"MQ=="},` +
			`{"key":"Yg==","create_revision":3,"mod_revision":3,"version":1}],"count":2}`,
		"records of etcd": `{"key":"YQ==","create_revision":2,"mod_revision":2,"version":1,"value":"MQ=="}` + "\n" + `{"key":"Yg==","version":1,"value":""}`,
	} {
		got, err := readRecords(saved)
		require.NoError(t, err, name)
		require.Equal(t, []string{"a=1", "b="}, got, name)
	}
	for _, saved := range []string{"", "\ufeff\r\n", "[]", `{"header":{"revision":4}}`} {
		got, err := readRecords(saved)
		require.NoError(t, err, "%q", saved)
		require.Empty(t, got)
	}
}

// The largest records fit, also one after the other in an array.
func TestLargestRecords(t *testing.T) {
	record := `{"key":"a","value":"` + strings.Repeat(`\u0000`, api.MaxValue) + `"}`
	for _, saved := range []string{record + "\n" + record, "[" + record + ",\n" + record + "]"} {
		got, err := readRecords(saved)
		require.NoError(t, err)
		require.Len(t, got, 2)
		require.Len(t, got[1], len("a=")+api.MaxValue)
	}
}

func TestRecordErrors(t *testing.T) {
	good := `{"key":"a","value":"1"}` + "\n"
	for saved, want := range map[string]string{
		good + "a\t1\n":                               "file, line 2: not a record: .*; a record is like ",
		good + `["a"]`:                                "file, line 2: not a record: a; ",
		good + `[[` + good + `]]`:                     `file, line 2: not a record: \[; `,
		good + good[:20]:                              "file, line 2: the last record is incomplete$",
		good + "[" + good:                             "file, line .: the last record is incomplete$",
		good + good[:10] + "\n" + good:                "file, line 3: not a record: ",
		good + `{"key":"a","value":1}`:                `file, line 2: the field "value": it must be a string`,
		good + `{"key":"a","value":"x","vlaue":""}`:   `file, line 2: not a record: unknown field "vlaue"`,
		good + "{\"key\":\"caf\xe9\",\"value\":\"\"}": "file, line 2: the text is not UTF-8",
		good + "\x00\x00\x00":                         "file, line 2: there is a NUL character",
		`{"header":{},"count":3}`:                     "--count-only",
		`{"header":{},"kvs":[{"key":"YQ=="},{"key":"Yg=="}],"count":2}`: "--keys-only",
		`{"kvs":[{"kvs":[{"kvs":[]}]}]}`:                                `unknown field "kvs"`,
		`[{"key":"a","flags":0,"value":"no"}]`:                          "is not base64",
		`{"key":"a","value":"` + strings.Repeat("x", maxRecord+1<<17):   "a record has more than",
	} {
		got, err := readRecords(saved)
		require.Error(t, err, "%.200q", saved)
		require.Regexp(t, want, err.Error())
		require.Equal(t, strings.HasPrefix(saved, good), len(got) > 0, "%.200q", saved)
	}
}
