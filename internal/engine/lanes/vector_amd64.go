//go:build !purego

package lanes

import "golang.org/x/sys/cpu"

// hasVector reports whether the processor and the operating system can run sumVector.
var hasVector = cpu.X86.HasAVX512F

// sumVector sets the sums of the lanes that have a message.
//
//go:noescape
func sumVector(l *Lanes)

// The tables of sumVector.
var (
	// iv is the initial value of BLAKE3.
	iv = [8]uint32{0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19} //nolint:unused // by the assembly
	// zip takes words of two registers in turn: first of their lower halves, then of their upper ones.
	zip = [2 * Count]uint32{ //nolint:unused // by the assembly
		0, 16, 1, 17, 2, 18, 3, 19, 4, 20, 5, 21, 6, 22, 7, 23,
		8, 24, 9, 25, 10, 26, 11, 27, 12, 28, 13, 29, 14, 30, 15, 31,
	}
)
