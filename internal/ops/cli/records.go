package cli

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/logmesh/logmesh/internal/engine/text"
	"github.com/logmesh/logmesh/internal/ops/api"
)

// records are JSON objects in any layout: one a line, over several lines, or in an array. They may
// also be an export of Consul or etcd.
type records struct {
	name string
	r    io.Reader
}

// maxRecord bounds a record: a value of 1 MiB in which each byte is escaped as
// \u0000, and its key.
const maxRecord = 6*(api.MaxValue+api.MaxKey) + 1<<10

// check reads all records, unless they come from a pipe, which can be read only once.
func (r records) check() error {
	file, ok := r.r.(io.Seeker)
	if !ok {
		return nil
	}
	start, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil //nolint:nilerr // a pipe
	}
	if err := r.read(func(importItem) error { return nil }); err != nil {
		return hinted(err, "nothing was written")
	}
	_, err = file.Seek(start, io.SeekStart)
	return err
}

func (r records) each(do func(importItem) error) error {
	if c, ok := r.r.(io.Closer); ok && r.r != os.Stdin {
		defer c.Close() //nolint:errcheck // it was only read
	}
	return r.read(do)
}

func (r records) read(do func(importItem) error) error {
	p := &parser{name: r.name, text: text.NewReader(r.r), do: do}
	p.json = json.NewDecoder(p)
	for {
		switch begin, err := p.begin(); {
		case err == io.EOF: //nolint:errorlint // as the decoder returns it
			return nil
		case err != nil:
			return p.wrong(err)
		default:
			if err := p.value(begin); err != nil {
				return err
			}
		}
	}
}

// parser reads records. It calls do for each as soon as it is complete.
type parser struct {
	name string
	text *text.Reader
	json *json.Decoder // of the parser's Read
	left int           // bytes that may arrive before the end of the present record
	do   func(importItem) error
}

// Read limits what the decoder keeps of one record.
func (p *parser) Read(b []byte) (int, error) {
	if p.left <= 0 {
		return 0, fmt.Errorf("a record has more than %d bytes", maxRecord)
	}
	n, err := p.text.Read(b[:min(len(b), 64<<10)])
	p.left -= n
	return n, err
}

// begin reads the first token of a record or an array.
func (p *parser) begin() (json.Token, error) {
	p.left = maxRecord
	return p.json.Token()
}

// more reports whether an array has another element.
func (p *parser) more() bool {
	p.left = maxRecord
	return p.json.More()
}

// wrong returns an error with the place of a record that cannot be read.
func (p *parser) wrong(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("the last record is incomplete")
	}
	if bad, ok := errors.AsType[*text.Error](err); ok {
		return fmt.Errorf("%s, %w", p.name, bad)
	}
	if _, ok := errors.AsType[*json.SyntaxError](err); ok {
		err = notRecord(err)
	}
	unread, _ := io.ReadAll(p.json.Buffered()) // from memory
	return fmt.Errorf("%s, line %d: %w", p.name, p.text.Line(unread), err)
}

func notRecord(why any) error {
	return fmt.Errorf(`not a record: %v; a record is like {"key": "a", "value": "1"}`, why)
}

// value reads a record, an array of records or an export, after its first token.
func (p *parser) value(begin json.Token) error {
	if begin == json.Delim('[') {
		return p.array(func(begin json.Token) error {
			if begin != json.Delim('{') {
				return p.wrong(notRecord(begin))
			}
			return p.value(begin)
		})
	}
	if begin != json.Delim('{') {
		return p.wrong(notRecord(begin))
	}
	r, err := p.object(p.kvs)
	if err != nil {
		return err
	}
	if r.export {
		if r.count > 0 && !r.kvs {
			return p.wrong(errors.New("this export has no keys: write it without --count-only"))
		}
		return nil
	}
	f, err := r.record()
	if err != nil {
		return p.wrong(err)
	}
	return p.do(f)
}

// array calls do for the first token of each element.
func (p *parser) array(do func(begin json.Token) error) error {
	for p.more() {
		begin, err := p.begin()
		if err != nil {
			return p.wrong(err)
		}
		if err := do(begin); err != nil {
			return err
		}
	}
	if _, err := p.json.Token(); err != nil {
		return p.wrong(err)
	}
	return nil
}

// object reads the fields of an object. It calls kvs for the array of that name.
func (p *parser) object(kvs func() error) (r fields, err error) {
	for p.json.More() {
		token, err := p.json.Token()
		if err != nil {
			return r, p.wrong(err)
		}
		name, _ := token.(string) // the decoder accepts nothing else here
		if name == "kvs" && kvs != nil {
			r.export, r.kvs = true, true
			if err := kvs(); err != nil {
				return r, err
			}
		} else if err := r.read(name, p.json); err != nil {
			return r, p.wrong(err)
		}
	}
	if _, err := p.json.Token(); err != nil {
		return r, p.wrong(err)
	}
	return r, nil
}

// kvs reads the records of `etcdctl get --write-out=json`. etcdctl omits empty values, and with
// --keys-only all values. So keys without a value wait until one has a value.
func (p *parser) kvs() error {
	if begin, err := p.json.Token(); err != nil || begin != json.Delim('[') {
		return p.wrong(errors.New("not an export of etcd: kvs is no array"))
	}
	var waiting []importItem
	full := false
	err := p.array(func(json.Token) error {
		r, err := p.object(nil)
		if err != nil {
			return err
		}
		full = full || r.value != nil
		r.etcd, r.value = true, cmp.Or(r.value, new(exactText))
		f, err := r.record()
		if err != nil {
			return p.wrong(err)
		}
		for waiting = append(waiting, f); full && len(waiting) > 0; waiting = waiting[1:] {
			if err := p.do(waiting[0]); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil && len(waiting) > 0 {
		err = p.wrong(errors.New("no key of this export has a value: write it without --keys-only"))
	}
	return err
}

// fields are the fields of an object. Those of others tell how it writes its key and its value.
type fields struct {
	key, value *exactText
	base64     *[]byte
	lasts      api.Span
	consul     bool // the value is base64
	etcd       bool // key and value are base64
	lost       bool // it has flags or a lease
	export     bool // it is no record, but the answer of etcd with kvs
	kvs        bool
	count      int64 // of an export
}

// read reads the value of a field.
func (r *fields) read(name string, from *json.Decoder) (err error) {
	number := json.Number("0")
	switch strings.ToLower(name) {
	case "key":
		err = from.Decode(&r.key)
	case "value":
		err = from.Decode(&r.value)
	case "value_base64":
		err = from.Decode(&r.base64)
	case "for":
		if err = from.Decode(&r.lasts); err == nil && r.lasts <= 0 {
			err = errors.New("it must be a length of time, as in 12h or 7d")
		}
	case "flags":
		err = from.Decode(&number)
		r.consul, r.lost = true, r.lost || number != "0"
	case "lease":
		err = from.Decode(&number)
		r.etcd, r.lost = true, r.lost || number != "0"
	case "lockindex", "createindex", "modifyindex", "session":
		r.consul, err = true, from.Decode(new(json.RawMessage))
	case "create_revision", "mod_revision", "version":
		r.etcd, err = true, from.Decode(new(json.RawMessage))
	case "count":
		r.export, err = true, from.Decode(&r.count)
	case "header", "more":
		r.export, err = true, from.Decode(new(json.RawMessage))
	default:
		return notRecord(fmt.Sprintf("unknown field %q", name))
	}
	if _, syntax := errors.AsType[*json.SyntaxError](err); err == nil || syntax {
		return err
	}
	return fmt.Errorf("the field %q: %w", name, err)
}

// record returns the key and the value of a record.
func (r *fields) record() (f importItem, err error) {
	if r.key == nil {
		return f, errors.New(`the record has no "key"`)
	}
	f.key, f.lost, f.lasts = string(*r.key), r.lost, r.lasts
	if r.etcd {
		key, err := base64.StdEncoding.DecodeString(f.key)
		if err != nil {
			return f, fmt.Errorf("the key %q is not base64, as in exports of etcd", f.key)
		}
		f.key = string(key)
	}
	if r.consul && r.value == nil && r.base64 == nil {
		r.value = new(exactText) // null
	}
	switch {
	case (r.value == nil) == (r.base64 == nil):
		return f, fmt.Errorf(`the record of %q must have either "value" or "value_base64"`, f.key)
	case r.base64 != nil:
		f.value = *r.base64
	case r.consul || r.etcd:
		if f.value, err = base64.StdEncoding.DecodeString(string(*r.value)); err != nil {
			return f, fmt.Errorf("the value of %q is not base64, as in exports of Consul and etcd", f.key)
		}
	default:
		f.value = []byte(*r.value)
	}
	if err := api.CheckKey(f.key); err != nil {
		return f, err
	}
	if len(f.value) > api.MaxValue {
		f.value, f.larger = nil, true
	}
	return f, nil
}

// exactText is a string in JSON that can be decoded without loss.
type exactText string

func (t *exactText) UnmarshalJSON(b []byte) error {
	switch {
	case b[0] != '"':
		return errors.New("it must be a string")
	case !bytes.ContainsRune(b, '\\'):
		*t = exactText(b[1 : len(b)-1])
		return nil
	case !isExact(b):
		return errors.New(`the text has half a character: write its bytes as "value_base64"`)
	}
	return json.Unmarshal(b, (*string)(t))
}

// surrogates are escapes of UTF-16 in JSON: a pair, which is one character, or half of one.
var surrogates = regexp.MustCompile(`\\\\|\\u[dD][89abAB][0-9a-fA-F]{2}\\u[dD][c-fC-F][0-9a-fA-F]{2}|(\\u[dD][89a-fA-F][0-9a-fA-F]{2})`)

// isExact reports whether encoding/json decodes a text in UTF-8 without loss. It replaces half pairs
// of UTF-16 by U+FFFD.
func isExact(text []byte) bool {
	if !bytes.Contains(text, []byte(`\u`)) {
		return true // this is much faster than the expression
	}
	return !slices.ContainsFunc(surrogates.FindAllSubmatchIndex(text, -1), func(m []int) bool { return m[2] >= 0 })
}
