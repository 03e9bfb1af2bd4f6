package codec

import "bytes"

// Each write of a group passes through several RaftBatches. So they are encoded and decoded without reflection and
// without copies in between. A test holds this code against the library's.

// size returns at least the length of the encoding.
func (m *RaftBatch) size() int {
	const head = 9
	size := 2 + head
	for _, data := range m.Messages {
		size += head + len(data)
	}
	return size
}

func (m *RaftBatch) append(dst []byte) []byte {
	dst = appendCBORHead(append(dst, cborMap|1, 1), cborArray, uint64(len(m.Messages)))
	for _, data := range m.Messages {
		dst = append(appendCBORHead(dst, cborBytes, uint64(len(data))), data...)
	}
	return dst
}

// decode accepts only what append returns. The messages share one copy of data.
func (m *RaftBatch) decode(data []byte) error {
	r := cborReader{rest: bytes.Clone(data)}
	r.expect(cborMap, 1)
	r.key(1)
	n := r.head(cborArray)
	if n > MaxRaftBatch {
		return errLimits
	}
	m.Messages = make([][]byte, n)
	for i := range m.Messages {
		m.Messages[i] = r.bytes(uint64(len(data)))
	}
	return r.end()
}
