//go:build !amd64 || purego

package lanes

const hasVector = false

func sumVector(l *Lanes) { l.sumPortable() }
