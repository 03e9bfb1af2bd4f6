//go:build !linux

package socket

import "errors"

func tune(uintptr) {}

// CheckBBR returns errors.ErrUnsupported: only Linux lets a program choose BBR.
func CheckBBR() (name string, err error) { return "", errors.ErrUnsupported }
