// Command member is the program of a user of the library. The tests of package promises build it
// with the library of each release and with this one, and run them in one group.
//
//	member run FLAGS… [ADDRESS…]  runs a node that does the commands of its standard input
//	member decode FILE…           decodes the messages of codec's golden files
//	member fields                 lists the fields of all messages
//	member client ADDRESS FILE…   uses a node with package client
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"log"
	"os"
	"strings"
	"time"
)

// programs are what the first argument asks for.
var programs = map[string]func(args []string) error{"run": run, "decode": decode, "fields": fields}

func main() {
	log.SetFlags(0)
	if len(os.Args) < 2 || programs[os.Args[1]] == nil {
		log.Fatal("member run | decode | fields | client")
	}
	if err := programs[os.Args[1]](os.Args[2:]); err != nil {
		log.Fatal(err)
	}
}

// patience is for what must happen, however busy the machine is.
const patience = 3 * time.Minute

// answer is the line that answers a command.
type answer struct {
	Value any    `json:"value,omitempty"`
	Error string `json:"error,omitempty"`
}

// serve answers the commands in r, one a line, until r ends.
func (n *node) serve(r io.Reader, w io.Writer) error {
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		name, argument, _ := strings.Cut(lines.Text(), " ")
		var a answer
		do, ok := commands[name]
		if !ok {
			a.Error = "no such command"
		} else {
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			v, err := do(n, ctx, argument)
			cancel()
			a.Value = v
			if err != nil {
				a.Error = err.Error()
			}
		}
		if err := json.NewEncoder(w).Encode(a); err != nil {
			return err
		}
	}
	return lines.Err()
}
