package state

// WrapperByte begins an argument that is a wrapper. No CBOR begins with it. So leaders of 0.1.0 and 0.2.0 answer that
// they cannot read the argument, and no argument of an HTTP client is a wrapper.
const WrapperByte = 0xff

// Wrap returns an argument for any procedure. The leader passes its content and the procedure to OpenWrapper.
// The call fails with ErrOlder if the leader cannot do that.
func Wrap(content []byte) []byte { return append([]byte{WrapperByte}, content...) }

// OpenWrapper runs in place of a procedure whose argument is a wrapper. Package kv sets it when it is initialized.
// tx is a *machine.Tx, which this package cannot name. procedure runs in tx, with argument and result in CBOR.
var OpenWrapper func(tx any, content []byte, procedure func(argument []byte) ([]byte, error)) ([]byte, error)
