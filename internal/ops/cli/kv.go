package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/internal/engine/text"
	"github.com/logmesh/logmesh/internal/ops/api"
)

func (a *app) kvCommand() *cobra.Command {
	return parent(&cobra.Command{
		Use:   "kv",
		Short: "Read and write the group's key-value map",
		Example: `  logmesh kv put greeting hello
  logmesh kv get greeting
  logmesh kv scan --keys-only src/
  logmesh kv import ./tree && logmesh kv export ./copy`,
	}, a.kvGet(), a.kvPut(), a.kvDel(), a.kvCAS(), a.kvScan(), a.kvImport(), a.kvExport())
}

// record is a key and its value as JSON. A value that is text is a string, and
// any other value is base64. `kv scan --json` writes a record in each line, and
// `kv import` reads them.
type record struct {
	Key    string   `json:"key"`
	Value  *string  `json:"value,omitempty"`
	Base64 []byte   `json:"value_base64,omitempty"`
	For    api.Span `json:"for,omitempty"` // only with --lifetimes, because the releases refuse the field
}

func recordOf(key string, value []byte) record {
	if !utf8.Valid(value) {
		return record{Key: key, Base64: value}
	}
	text := string(value)
	return record{Key: key, Value: &text}
}

func (a *app) readFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.local, "local", false, "read this member's own state, which may be behind")
}

// read returns the kind of read that --local selects.
func (a *app) read() api.Read {
	if a.local {
		return api.Local
	}
	return api.Strong
}

func (a *app) kvGet() *cobra.Command {
	cmd := a.onKey(&cobra.Command{
		Use:   "get KEY",
		Short: "Print a value",
		Long: "Print a value to standard output, byte for byte. On a terminal, control characters are escaped, and\n" +
			"a newline follows.\nThe exit status is 1 if the key has no value, and 4 if the group cannot be asked.",
		Example: "  logmesh kv get greeting\n  logmesh kv get net/http/server.go > server.go",
		Args:    exactArgs("KEY"),
	}, func(ctx context.Context, c *api.Client, args []string) error {
		v, err := c.Get(ctx, args[0], a.read())
		if err != nil {
			return err
		}
		if !v.Found {
			return fmt.Errorf("no value under %q (read at index %d)", args[0], v.Index)
		}
		if a.json {
			return a.encode(recordOf(args[0], v.Data))
		}
		if terminal(a.out) && !bytes.HasSuffix(v.Data, []byte("\n")) {
			v.Data = append(v.Data, '\n') // the prompt begins on its own line
		}
		_, err = a.out.Write(v.Data)
		return err
	})
	a.readFlag(cmd)
	return a.jsonFlag(cmd, "print {key, value or value_base64}")
}

// onKey completes a command whose first argument is a key.
func (a *app) onKey(cmd *cobra.Command, do func(ctx context.Context, c *api.Client, args []string) error) *cobra.Command {
	cmd.Annotations, cmd.ValidArgsFunction = takesText, a.completeFromNode(keyCompletions)
	return a.request(cmd, func(ctx context.Context, c *api.Client, args []string) error {
		if err := api.CheckKey(args[0]); err != nil {
			return usageError{err}
		}
		if slip := text.Slip(args[0]); slip != nil {
			a.say("warning: the key %q is taken as it is: %v", args[0], slip)
		}
		return do(ctx, c, args)
	})
}

func (a *app) kvPut() *cobra.Command {
	var (
		file string
		cmd  *cobra.Command
	)
	cmd = a.onKey(&cobra.Command{
		Use:     "put KEY VALUE",
		Short:   "Write a value",
		Long:    "Write a value; - reads it from standard input, --file from a file. Arguments after -- are never flags.",
		Example: "  logmesh kv put greeting hello\n  date | logmesh kv put now -\n  logmesh kv put readme --file README.md\n  logmesh kv put -- arrow '-->'",
		Args: func(cmd *cobra.Command, args []string) error {
			names := []string{"KEY", "VALUE"}
			if file != "" {
				names = names[:1]
			}
			return exactArgs(names...)(cmd, args)
		},
	}, func(ctx context.Context, c *api.Client, args []string) error {
		value, err := a.value(ctx, args[1:], file)
		if err != nil {
			return err
		}
		ctx, cancel := withTimeout(cmd.Context(), a.writeTimeout(len(value)))
		defer cancel()
		w, err := c.Put(ctx, args[0], value)
		return a.printWrite(w, err, "written")
	})
	cmd.Flags().StringVar(&file, "file", "", "read the value from `FILE`")
	return a.jsonFlag(cmd, "print {index, existed}")
}

// value returns the value to write: a file's content, standard input, or the
// argument.
func (a *app) value(ctx context.Context, args []string, file string) (value []byte, err error) {
	from := a.in
	switch {
	case file != "":
		f, err := openFile(ctx, file)
		if err != nil {
			return nil, err
		}
		defer f.Close() //nolint:errcheck // it is only read
		from = f
	case args[0] != "-":
		from = strings.NewReader(args[0])
	}
	value, err = io.ReadAll(io.LimitReader(cancelableReader(ctx, from), api.MaxValue+1))
	if err == nil && len(value) > api.MaxValue {
		err = hinted(fmt.Errorf("the value has more than %d bytes", api.MaxValue), "split it, or keep it elsewhere and its address here")
	}
	return value, err
}

// printWrite prints the result of a write.
func (a *app) printWrite(w api.Written, err error, what string) error {
	if err != nil {
		return err
	}
	if a.json {
		return a.encode(w)
	}
	a.say("%s at index %d", what, w.Index)
	return nil
}

func (a *app) kvDel() *cobra.Command {
	cmd := a.onKey(&cobra.Command{
		Use:     "del KEY",
		Aliases: []string{"delete", "rm"},
		Short:   "Remove a key",
		Long:    "Remove a key. A key that has no value is no failure.",
		Example: "  logmesh kv del greeting",
		Args:    exactArgs("KEY"),
	}, func(ctx context.Context, c *api.Client, args []string) error {
		w, err := c.Delete(ctx, args[0])
		what := "deleted"
		if !w.Existed {
			what = "there was no value"
		}
		return a.printWrite(w, err, what)
	})
	return a.jsonFlag(cmd, "print {index, existed}")
}

func (a *app) kvCAS() *cobra.Command {
	var absent, remove bool
	cmd := a.onKey(&cobra.Command{
		Use:   "cas KEY OLD NEW",
		Short: "Compare and swap: write only if the value is the expected one",
		Long: `Compare and swap: write NEW only if the present value is OLD. Otherwise the command changes
nothing, and its exit status is 1. If the outcome is not known, it is 4.

With --absent the arguments are KEY NEW, and the key must have no value. With --delete they are
KEY OLD, and the key is removed.`,
		Example: "  logmesh kv cas lock --absent me\n  logmesh kv cas counter 1 2\n  logmesh kv cas lock --delete me",
		Args: func(cmd *cobra.Command, args []string) error {
			if absent && remove {
				return usagef("--absent and --delete exclude each other")
			}
			names := []string{"KEY", "OLD", "NEW"}
			if absent {
				names = []string{"KEY", "NEW"}
			} else if remove {
				names = names[:2]
			}
			return exactArgs(names...)(cmd, args)
		},
	}, func(ctx context.Context, c *api.Client, args []string) error {
		swap := api.Swap{Old: []byte(args[1]), New: []byte(args[len(args)-1])}
		if absent {
			swap.Old = nil
		}
		if remove {
			swap.New = nil
		}
		w, err := c.Swap(ctx, args[0], swap)
		return a.printWrite(w, err, "swapped")
	})
	cmd.Flags().BoolVar(&absent, "absent", false, "expect that the key has no value")
	cmd.Flags().BoolVar(&remove, "delete", false, "remove the key instead of writing it")
	return a.jsonFlag(cmd, "print {index, existed}")
}

func (a *app) kvScan() *cobra.Command {
	var q api.ScanQuery
	var withLifetimes bool
	cmd := &cobra.Command{
		Use:         "scan [PREFIX]",
		Annotations: takesText,
		Short:       "List keys in byte order, with their values",
		Long: `List keys in byte order with their values. Each line has a key, a tab and the value. Text that is not
printable is quoted as in Go. --json prints records that "kv import" reads.

With --lifetimes, the record of a key that expires has the time that is left, as "for". Without it, the
command warns of such keys, because they would never expire after an import. The "kv import" of the
versions 0.1.0 and 0.2.0 refuses "for".`,
		Example: "  logmesh kv scan --keys-only\n  logmesh kv scan src/ --limit 10\n  logmesh kv scan --json --lifetimes > all.ndjson",
		Args:    optionalArg,

		ValidArgsFunction: a.completeFromNode(keyCompletions),
	}
	a.stream(cmd, func(ctx context.Context, c *api.Client, args []string) error {
		if q.Limit < 0 {
			return usagef("--limit %d: it must be 0 (all) or more", q.Limit)
		}
		if len(args) == 1 {
			q.Prefix = args[0]
		}
		if withLifetimes && !a.json {
			return usagef("--lifetimes needs --json")
		}
		q.Read, q.Lifetimes = a.read(), withLifetimes || a.json && !q.KeysOnly
		store := &lifetimeScanner{Store: c, needed: withLifetimes}
		defer store.warn(a)
		return a.eachItem(ctx, store, q, func(item api.Item, lasts api.Span) error {
			if !withLifetimes {
				lasts = 0
			}
			return a.printItem(item, lasts, q.KeysOnly)
		})
	})
	a.readFlag(cmd)
	f := cmd.Flags()
	f.IntVar(&q.Limit, "limit", 0, "maximum number of keys; 0: all")
	f.StringVar(&q.After, "after", "", "only keys above this `KEY`")
	f.BoolVar(&q.KeysOnly, "keys-only", false, "list keys without values")
	f.BoolVar(&withLifetimes, "lifetimes", false, "with --json: print how long each key lasts")
	return a.jsonFlag(cmd, "print records, one a line: {key, value or value_base64}")
}

// eachItem reads the pages of a scan and calls do for each item; q.Limit 0 means
// all. --timeout bounds each page.
func (a *app) eachItem(ctx context.Context, store api.Store, q api.ScanQuery, do func(item api.Item, lasts api.Span) error) error {
	return a.pages(ctx, q.Limit, func(ctx context.Context, size int) (int, bool, error) {
		q.Limit = size
		page, err := store.Scan(ctx, q)
		if err != nil {
			return 0, false, err
		}
		for _, item := range page.Items {
			if err := do(item, page.Lifetimes[item.Key]); err != nil {
				return 0, false, err
			}
			q.After = item.Key
		}
		return len(page.Items), page.More, nil
	})
}

// scanPage is the number of keys or rows in a page.
const scanPage = 500

// pages calls read with the size of each page until there are no more, or until it has got
// limit items; 0 means all. --timeout bounds each page.
func (a *app) pages(ctx context.Context, limit int, read func(ctx context.Context, size int) (got int, more bool, err error)) error {
	for left := limit; ; {
		size := scanPage
		if limit > 0 {
			size = min(left, scanPage)
		}
		page, cancel := a.limit(ctx)
		got, more, err := read(page, size)
		cancel()
		if left -= got; err != nil || !more || got == 0 || limit > 0 && left <= 0 {
			return err
		}
	}
}

func (a *app) printItem(item api.Item, lasts api.Span, keysOnly bool) (err error) {
	switch {
	case a.json && keysOnly:
		return a.encode(record{Key: item.Key, For: lasts})
	case a.json:
		r := recordOf(item.Key, item.Value)
		r.For = lasts
		return a.encode(r)
	case keysOnly:
		_, err = fmt.Fprintln(a.out, quoted(item.Key))
	default:
		_, err = fmt.Fprintf(a.out, "%s\t%s\n", quoted(item.Key), quoted(string(item.Value)))
	}
	return err
}

// quoted returns s if it is plain text on one line, or else a Go string literal.
func quoted(s string) string {
	if q := strconv.Quote(s); len(q) != len(s)+2 {
		return q
	}
	return s
}
