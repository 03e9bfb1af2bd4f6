package state

import (
	"crypto/sha256"
	"reflect"

	"github.com/logmesh/logmesh/internal/engine/value"
)

// IndexPart is the part of a map that has the entries of its indexes. The key of an entry has the map's own keys, the name
// of the index, a value, and the key of a row. Programs without the index leave entries behind, so a reader checks each.
const IndexPart = 0x7f

// RecordTable begins the keys of the rows that say which indexes are built, and how far each Rewrite of a map has come.
var RecordTable = Prefix("collections", "records")

// Index is an index of this node's program.
type Index struct {
	Kinds string // of its values; see Kinds
	// Entry returns the key of the entry that belongs to a row. It calls the user's function, which may panic.
	Entry func(key string, data []byte) (string, error)
}

// The kinds of the fields of a key. Fields of one kind have the same encoding for the same text.
const (
	KindText    = 's'
	KindBool    = 'b'
	KindInt     = 'i'
	KindUint    = 'u'
	KindFloat   = 'f'
	KindFloat32 = 'g'
	KindTime    = 't'
)

// WrappedText is the kinds of a struct or an array whose only field is a text. Clients write it as a JSON array, which is also a text.
const WrappedText = "[s"

// Kinds returns the kind of each field in a key of type t, which has passed CheckKey, or WrappedText.
func Kinds(t reflect.Type) string {
	kinds := string(appendKinds(nil, t))
	if kinds == string(KindText) && t.Kind() != reflect.String {
		return WrappedText
	}
	return kinds
}

func appendKinds(b []byte, t reflect.Type) []byte {
	switch k := t.Kind(); {
	case t == timeType:
		return append(b, KindTime)
	case k == reflect.String:
		return append(b, KindText)
	case k == reflect.Bool:
		return append(b, KindBool)
	case k >= reflect.Int && k <= reflect.Int64:
		return append(b, KindInt)
	case k >= reflect.Uint && k <= reflect.Uint64:
		return append(b, KindUint)
	case k == reflect.Float32:
		return append(b, KindFloat32)
	case k == reflect.Float64:
		return append(b, KindFloat)
	case k == reflect.Array:
		for range t.Len() {
			b = appendKinds(b, t.Elem())
		}
	case k == reflect.Struct:
		for i := range t.NumField() {
			b = appendKinds(b, t.Field(i).Type)
		}
	}
	return b
}

// stampHash is the length of the hash in a stamp, in bytes.
const stampHash = 8

// Stamp returns the data of an entry: the kinds of the index's values, and a hash of the row for which the entry is made.
// With it, a node that lacks the program can check the entry.
func Stamp(kinds string, row []byte) []byte {
	sum := sha256.Sum256(row)
	data, _ := value.Encode(append([]byte(kinds), sum[:stampHash]...)) // bytes can always be encoded
	return data
}

// StampKinds returns the kinds in the data of an entry. It returns false for an entry of the releases, which has no stamp.
func StampKinds(entry []byte) (kinds string, ok bool) {
	var b []byte
	if value.Decode(entry, &b) != nil || len(b) < stampHash {
		return "", false
	}
	return string(b[:len(b)-stampHash]), true
}

// noStamp is the data of an entry of the releases: an empty map.
var noStamp = []byte{0xa0}

// SetEntry writes the entry of an index, which expires together with its row. The stamp does not count for MaxWrites, so
// that each transaction of the releases fits. A transaction that has no room for its stamps writes entries as the releases do.
func (t *Tx) SetEntry(entry string, stamp []byte, row string) {
	t.setLike(entry, stamp, len(noStamp), row)
	t.stamps += len(stamp) - len(noStamp)
}

// fitStamps removes the stamps from the transaction's writes if they might not fit into a command.
func (t *Tx) fitStamps(writes []Write) {
	const expiry = 4 // bytes that a write with an expiry takes more than Tx.write counts
	if t.stamps == 0 || t.size+t.stamps+expiry*len(writes) <= MaxWrites+t.Spare {
		return
	}
	for i := range writes {
		w := &writes[i]
		if _, _, rest, _ := ParsePrefix(string(w.Key)); w.Op == OpSet && rest != "" && rest[0] == IndexPart {
			d, _ := parseValue(w.Value)
			w.Value = appendValue(nil, d, noStamp)
		}
	}
}
