package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/status"
)

// Syncs has the catch-ups of a node.
type Syncs struct {
	Live *logmesh.SyncStatus  `json:"live"` // null: none runs
	Last []logmesh.SyncStatus `json:"last"` // ended ones, newest first
}

// Peers has the connected peers of a node, and the ones that it cannot reach.
type Peers struct {
	Peers       []logmesh.PeerStatus      `json:"peers"`
	Unreachable []logmesh.UnreachablePeer `json:"unreachable"`
}

// splitSyncs separates the running session from the ended ones.
func splitSyncs(all []logmesh.SyncStatus) Syncs {
	if len(all) > 0 && !all[0].Finished {
		return Syncs{Live: &all[0], Last: append([]logmesh.SyncStatus{}, all[1:]...)}
	}
	return Syncs{Last: append([]logmesh.SyncStatus{}, all...)}
}

func (s *Server) peers(_ *http.Request, _ []byte) (any, error) {
	return Peers{Peers: s.node.Peers(), Unreachable: s.node.Status().Unreachable}, nil
}

func (s *Server) syncs(r *http.Request, _ []byte) (any, error) {
	cells, err := cellsOf(r)
	if err != nil {
		return nil, err
	}
	return splitSyncs(s.node.Syncs(cells)), nil
}

// cellsOf returns the maximum number of cells that a request wants in a map of the log.
func cellsOf(r *http.Request) (int, error) {
	return numberOf(r, "cells", 512, status.MinCells, status.MaxCells)
}

// Sync returns the catch-ups of the node. Each map has at most the given number of
// cells.
func (c *Client) Sync(ctx context.Context, cells int) (Syncs, error) {
	return call[Syncs](ctx, c, request{path: "/v1/sync", query: url.Values{"cells": {strconv.Itoa(cells)}}})
}

// Peers returns the peers of the node.
func (c *Client) Peers(ctx context.Context) ([]logmesh.PeerStatus, error) {
	p, err := call[Peers](ctx, c, request{path: "/v1/peers"})
	return p.Peers, err
}

// Picture is the state of a node at one moment, for a screen.
type Picture struct {
	Boot   string               `json:"boot"` // identifies this start of the group; each start numbers its events from 1
	Time   time.Time            `json:"time"`
	Status logmesh.Status       `json:"status"`
	Peers  []logmesh.PeerStatus `json:"peers"`
	Sync   *logmesh.SyncStatus  `json:"sync"` // the running catch-up, or the last one, with its map; null: none
	Mesh   []status.MeshService `json:"mesh"` // the streams and functions of the network and of the group
}

// tickEvery is the unit of the watchers' intervals. All watchers with the same number
// of cells share one picture in that time.
const tickEvery = 250 * time.Millisecond

// pictures has the pictures of the present tick, by their number of cells. Each is made when
// the first watcher asks for it.
type pictures struct {
	mu   sync.Mutex
	tick int64
	made map[int][]byte
}

// take returns the JSON of a Picture without boot and time.
func (p *pictures) take(node *Node, cells int, now time.Time) ([]byte, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if tick := now.UnixNano() / int64(tickEvery); tick != p.tick {
		p.tick, p.made = tick, map[int][]byte{}
	}
	if made := p.made[cells]; made != nil {
		return made, nil
	}
	content := struct {
		Status logmesh.Status       `json:"status"`
		Peers  []logmesh.PeerStatus `json:"peers"`
		Sync   *logmesh.SyncStatus  `json:"sync"`
		Mesh   []status.MeshService `json:"mesh"`
	}{Status: node.Status(), Peers: node.Peers(), Mesh: node.services()}
	if syncs := node.Syncs(cells); len(syncs) > 0 {
		content.Sync = &syncs[0]
	}
	made, err := json.Marshal(content)
	p.made[cells] = made
	return made, err
}
