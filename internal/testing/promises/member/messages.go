package main

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/logmesh/logmesh/codec"
)

var errOther = errors.New("it is not what was sent")

// messages are those of the releases, by name.
var messages = func() map[string]codec.Message {
	all := map[string]codec.Message{}
	for _, m := range []codec.Message{
		&codec.Hello{}, &codec.Proof{}, &codec.Accept{}, &codec.Refuse{},
		&codec.RaftOpen{}, &codec.RaftBatch{}, &codec.NotMe{}, &codec.RemovedAt{}, &codec.Progress{},
		&codec.Open{}, &codec.AvailabilityRequest{}, &codec.AvailabilityReply{}, &codec.Fetch{}, &codec.Extend{}, &codec.Trim{},
		&codec.Cancel{}, &codec.Leaves{}, &codec.Blocks{}, &codec.End{},
		&codec.Join{}, &codec.Leave{}, &codec.Propose{}, &codec.ReadIndex{}, &codec.Members{}, &codec.Answer{}, &codec.Remove{},
		&codec.Promote{}, &codec.Transfer{}, &codec.Retarget{}, &codec.Announcement{}, &codec.Connect{},
	} {
		all[reflect.TypeOf(m).Elem().Name()] = m
	}
	return all
}()

// decode reads golden files of package codec, perhaps those of another version. It decodes each
// value and encodes it again. Messages that this build does not have are left out.
func decode(files []string) error {
	var wrong []error
	n := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		for _, block := range strings.Split(string(text), "\n[")[1:] {
			name, rest, _ := strings.Cut(block, "]\n")
			var data []byte
			for line := range strings.Lines(rest) {
				if !strings.HasPrefix(line, "#") {
					part, err := hex.DecodeString(strings.TrimSpace(line))
					if err != nil {
						return fmt.Errorf("%s: %s: %w", file, name, err)
					}
					data = append(data, part...)
				}
			}
			again, err := recode(filepath.Base(file), name, data)
			if err == nil && !bytes.Equal(again, data) {
				err = errOther
			}
			if err != nil {
				wrong = append(wrong, fmt.Errorf("%s: %s: %w", filepath.Base(file), name, err))
			}
			n++
		}
	}
	if n == 0 {
		return errors.New("the files have no values")
	}
	return errors.Join(wrong...)
}

// recode decodes a value of a golden file, and encodes it.
func recode(file, name string, data []byte) ([]byte, error) {
	switch file {
	case "command.txt":
		c, err := codec.DecodeCommand(data)
		return codec.AppendCommand(nil, c), err
	case "config.txt":
		if strings.HasPrefix(name, "context") {
			c, err := codec.DecodeConfigContext(data)
			if err != nil {
				return nil, err
			}
			return codec.EncodeConfigContext(c)
		}
		if name == "configuration before entry 1" {
			return data, nil // it is written only
		}
		c, err := codec.DecodeConfiguration(data)
		if err != nil {
			return nil, err
		}
		return codec.EncodeConfiguration(c)
	case "block.txt":
		if strings.HasSuffix(name, ": leaf") {
			return data, nil
		}
		var b codec.Block
		if err := codec.DecodeBlock(data, &b); err != nil {
			return nil, err
		}
		return codec.AppendBlock(nil, b.Entries())
	}
	kind, _, _ := strings.Cut(name, " ")
	m, ok := messages[kind]
	if !ok {
		return data, nil
	}
	m = reflect.New(reflect.TypeOf(m).Elem()).Interface().(codec.Message)
	if err := codec.Decode(data, m); err != nil {
		return nil, err
	}
	return codec.Encode(m)
}

// fields prints the name, key and type of each field of the messages. The golden files may lack some.
func fields([]string) error {
	for name, m := range messages {
		printFields(name, reflect.TypeOf(m).Elem())
	}
	return nil
}

func printFields(path string, t reflect.Type) {
	for t.Kind() == reflect.Slice || t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return
	}
	for i := range t.NumField() {
		f := t.Field(i)
		if !f.IsExported() {
			continue
		}
		tag, _, _ := strings.Cut(f.Tag.Get("cbor"), ",")
		fmt.Printf("%s.%s %s %s\n", path, f.Name, tag, f.Type)
		printFields(path+"."+f.Name, f.Type)
	}
}
