package backup

import (
	"errors"
	"io"
	"sync"
)

// copyError is a failure of the temporary copy, as opposed to one of the member or the store.
type copyError struct{ err error }

func (e *copyError) Error() string { return "the temporary copy failed: " + e.err.Error() }

// spool receives a member's stream into a temporary copy as fast as the member sends it, and is read
// behind that. A slow store then does not hold the stream open. An open stream blocks a
// defragmentation of the member, and that blocks all of its clients.
type spool struct {
	temp   *tempCopy
	cancel func() // ends the stream
	done   chan struct{}
	read   int64

	mu       sync.Mutex
	changed  *sync.Cond
	received int64
	end      error // io.EOF or the failure, once the stream has ended
}

// newSpool starts to receive in, and closes it at its end. cancel must interrupt a read of in.
func newSpool(temp *tempCopy, in io.ReadCloser, cancel func()) *spool {
	s := &spool{temp: temp, cancel: cancel, done: make(chan struct{})}
	s.changed = sync.NewCond(&s.mu)
	go s.receive(in)
	return s
}

func (s *spool) receive(in io.ReadCloser) {
	defer close(s.done)
	defer in.Close()
	buffer := make([]byte, chunkSize)
	for {
		n, end := fill(in, buffer)
		if err := s.temp.append(buffer[:n]); err != nil {
			end = &copyError{err}
		}
		s.mu.Lock()
		s.received += int64(n)
		s.end = end
		s.mu.Unlock()
		s.changed.Signal()
		if end != nil {
			return
		}
	}
}

// Read waits for the next bytes. It reports a failure at once, because the rest is useless then.
func (s *spool) Read(p []byte) (int, error) {
	s.mu.Lock()
	for s.read == s.received && s.end == nil {
		s.changed.Wait()
	}
	available := s.received - s.read
	end := s.end
	s.mu.Unlock()
	if available == 0 || (end != nil && !errors.Is(end, io.EOF)) {
		return 0, end
	}
	n, err := s.temp.ReadAt(p[:min(int64(len(p)), available)], s.read)
	if err != nil {
		return 0, &copyError{err}
	}
	s.read += int64(n)
	return n, nil
}

// Close ends the stream, and waits until nothing writes to the copy any more.
func (s *spool) Close() error {
	s.cancel()
	<-s.done
	return nil
}
