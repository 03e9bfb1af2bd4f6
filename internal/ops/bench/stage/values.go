package stage

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
)

// AppendRandom appends n pseudorandom bytes, on which compression gains nothing.
func AppendRandom(dst []byte, rng *rand.PCG, n int) []byte {
	for ; n >= 8; n -= 8 {
		dst = binary.LittleEndian.AppendUint64(dst, rng.Uint64())
	}
	if n > 0 {
		var rest [8]byte
		binary.LittleEndian.PutUint64(rest[:], rng.Uint64())
		dst = append(dst, rest[:n]...)
	}
	return dst
}

// Median returns the median of values, which it sorts. For an even number it is the mean of
// the middle two, and without values 0.
func Median(values []float64) float64 {
	n := len(values)
	if n == 0 {
		return 0
	}
	slices.Sort(values)
	return (values[(n-1)/2] + values[n/2]) / 2
}

// MedianOf returns the Median of one figure over all runs.
func MedianOf[T any](runs []T, figure func(T) float64) float64 {
	values := make([]float64, len(runs))
	for i, r := range runs {
		values[i] = figure(r)
	}
	return Median(values)
}
