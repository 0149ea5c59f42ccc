package progress

import "io"

// Reader calls OnData whenever data arrives.
type Reader struct {
	io.ReadCloser
	OnData func()
}

func (r Reader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	if n > 0 {
		r.OnData()
	}
	return n, err
}
