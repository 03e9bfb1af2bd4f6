// This file has what came with the second release. The build with the first one leaves it out.

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"time"

	"github.com/logmesh/logmesh/client"
	"github.com/logmesh/logmesh/codec"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
)

var (
	tasks   = collections.NewQueue[string](m, "tasks").With(collections.QueueOptions{MaxTries: 1, Retention: 1000 * time.Hour})
	taskIDs = collections.NewList[string](m, "task ids")
)

func init() {
	commands["tasks"], commands["states"], commands["retry"] = (*node).addTasks, (*node).states, (*node).retry
	programs["client"] = useClient
	for _, m := range []codec.Message{&codec.Keys{}, &codec.Present{}, &codec.Restrict{}, &codec.Return{}, &codec.Revoke{}, &codec.SetRight{}} {
		messages[reflect.TypeOf(m).Elem().Name()] = m
	}
}

// addTasks leaves a job in each state that lasts: done, failed, cancelled and scheduled.
func (n *node) addTasks(ctx context.Context, _ string) (any, error) {
	err := n.group.Update(ctx, func(tx *machine.Tx) error {
		taskIDs.Append(tx, tasks.Submit(tx, "succeed", tx.Now()))
		taskIDs.Append(tx, tasks.Submit(tx, "fail", tx.Now()))
		taskIDs.Append(tx, tasks.Submit(tx, "later", tx.Now().Add(1000*time.Hour)))
		id := tasks.Submit(tx, "never", tx.Now())
		taskIDs.Append(tx, id)
		tasks.Cancel(tx, id)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return nil, n.workOff(ctx)
}

// retry returns all dead letters to the queue, where they fail again. It returns their number.
func (n *node) retry(ctx context.Context, _ string) (any, error) {
	var ids []string
	err := n.group.Update(ctx, func(tx *machine.Tx) error {
		ids = nil
		for s := range tasks.DeadLetters(tx) {
			ids = append(ids, s.ID)
		}
		for _, id := range ids {
			if !tasks.Retry(tx, id) {
				return errors.New("a dead letter is not retried")
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return len(ids), n.workOff(ctx)
}

// workOff works until only the jobs for later are left.
func (n *node) workOff(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	worked := make(chan struct{})
	defer func() { cancel(); <-worked }()
	go func() {
		defer close(worked)
		_ = tasks.Work(ctx, n.group, func(ctx context.Context, j collections.Job[string]) error { // the watch below reports a failure
			if err := n.group.Update(ctx, func(tx *machine.Tx) error { return tasks.Report(tx, j, "half") }); err != nil || j.Value == "fail" {
				return errors.Join(err, errors.New("it fails"))
			}
			return n.group.Update(ctx, func(tx *machine.Tx) error { return tasks.Finish(tx, j, 42) })
		})
	}()
	ended := errors.New("all have ended")
	err := n.group.Watch(ctx, func(v machine.View) error {
		for s := range tasks.Unfinished(v) {
			if s.Value != "later" {
				return nil
			}
		}
		return ended
	})
	if errors.Is(err, ended) {
		return nil
	}
	return err
}

// states returns the status of each job, one a line.
func (n *node) states(ctx context.Context, _ string) (any, error) {
	var b strings.Builder
	err := n.group.View(ctx, func(v machine.View) error {
		b.Reset()
		for _, id := range taskIDs.From(v, 0) {
			s, _ := tasks.Get(v, id)
			if err := json.NewEncoder(&b).Encode(s); err != nil {
				return err
			}
		}
		return nil
	})
	return b.String(), err
}

// useClient uses a node of the program with package client. Its arguments are the address, and files with a token that
// may write and one that may read.
func useClient(args []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var all []*client.Client
	for _, file := range args[1:] {
		token, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		c, err := client.New(client.Config{Addrs: args[:1], Token: strings.TrimSpace(string(token))})
		if err != nil {
			return err
		}
		all = append(all, c) // the process ends without Close
	}
	writer, reader, key := all[0], all[1], fmt.Sprint("client/ä /", os.Getpid())
	if err := writer.Commit(ctx, client.IfAbsent(key), client.SetFor(key, []byte{0, 255}, time.Hour), client.Delete(key+"/none")); err != nil {
		return err
	}
	if err := writer.Commit(ctx, client.IfEqual(key, nil), client.Delete(key)); !errors.Is(err, client.ErrCondition) {
		return errors.Join(errors.New("a condition that does not hold is not reported"), err)
	}
	if err := reader.Put(ctx, key, nil); !errors.Is(err, client.ErrDenied) {
		return errors.Join(errors.New("a token for reading is not denied"), err)
	}
	if value, _, err := reader.Get(ctx, key); err != nil || string(value) != "\x00\xff" {
		return errors.Join(fmt.Errorf("the value is %q", value), err)
	}
	listed := false
	for row, err := range client.KV().Rows(ctx, reader) {
		if err != nil {
			return err
		}
		listed = listed || row.Key == key
	}
	if !listed {
		return errors.New("the key is not among the rows")
	}
	for change, err := range client.KV().Watch(ctx, reader) {
		if err == nil && change.Key == key && change.Kind == client.Updated {
			err = writer.Delete(ctx, key)
		}
		if err != nil || change.Key == key && change.Kind == client.Deleted {
			return err
		}
	}
	return errors.New("the watch has ended")
}
