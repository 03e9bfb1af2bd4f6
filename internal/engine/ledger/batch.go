package ledger

import (
	"encoding/binary"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/logmesh/logmesh/codec"
)

// batch collects the records of one atomic write. It keeps the first error, and
// commit then returns that and writes nothing.
type batch struct {
	*pebble.Batch
	err error
}

func (s *store) batch() *batch { return &batch{Batch: s.db.NewBatch()} }

func (b *batch) fail(err error) {
	if b.err == nil {
		b.err = err
	}
}

// put writes a value without a checksum.
func (b *batch) put(key, value []byte) { b.fail(b.Set(key, value, nil)) }

// record writes a value with its checksum.
func (b *batch) record(key, body []byte) { b.put(key, withSum(key, body)) }

func (b *batch) remove(key []byte) { b.fail(b.Delete(key, nil)) }

// removeRange deletes the records with keys in [from, to).
func (b *batch) removeRange(from, to []byte) { b.fail(b.DeleteRange(from, to, nil)) }

// entries writes records of the tail, without an extra copy.
func (b *batch) entries(entries ...codec.Entry) {
	for _, e := range entries {
		key := numbered(prefixEntry, e.Index)
		op := b.SetDeferred(len(key), entryHead+len(e.Data)+sumSize)
		copy(op.Key, key)
		binary.BigEndian.PutUint64(op.Value, uint64(e.Term))
		op.Value[8] = byte(e.Kind)
		body := op.Value[:entryHead+copy(op.Value[entryHead:], e.Data)]
		withSum(key, body)
		b.fail(op.Finish())
	}
}

// view writes the records of a raft view, except its tail.
func (b *batch) view(v *raftView) {
	b.record(single(prefixView), fixed(v.bounds))
	b.record(single(prefixHard), fixed(v.hard))
	b.applied(v.applied, v.config)
}

// applied writes the last entry that Raft applied, and the configuration there.
func (b *batch) applied(i codec.Index, c codec.Configuration) {
	b.record(single(prefixApplied), append(fixed(i), b.config(c)...))
}

// config returns the encoding of a configuration, and writes the format version that it needs.
func (b *batch) config(c codec.Configuration) []byte {
	if c.Restricted {
		b.record(single(prefixFormat), fixed(uint64(restrictedVersion)))
	}
	body, err := codec.EncodeConfiguration(c)
	b.fail(err)
	return body
}

// place writes the place of a block.
func (b *batch) place(number uint64, where span) {
	b.record(numbered(prefixSpan, number), fixed(where))
	b.record(numbered(prefixFirst, where.First), fixed(number))
}

// node writes a node of the block tree. Leaves have level 0.
func (b *batch) node(level uint, number uint64, node codec.Hash) {
	b.put(nodeKey(level, number), node[:])
}

// commit writes b atomically and closes it. With sync, this batch and all earlier
// ones are durable when commit returns nil. After a failure it writes nothing,
// and returns that *FailedError.
func (s *store) commit(b *batch, sync bool) error {
	if b.err != nil {
		return b.err
	}
	if err := s.w.failure(); err != nil {
		return err
	}
	begun, size := time.Now(), b.Len()
	var err error
	if b.Empty() && sync {
		err = s.db.LogData(nil, pebble.Sync)
	} else {
		err = b.Commit(&pebble.WriteOptions{Sync: sync})
	}
	if err = s.failed(err); err != nil { // also one that Pebble does not know
		return err
	}
	s.wrote(size, sync, begun)
	return b.Close()
}
