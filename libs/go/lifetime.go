package metad

import (
	"context"
	"errors"
	"sync"
)

// lifetime tracks the running calls and caches of a client, so that Close can end them.
type lifetime struct {
	mu       sync.Mutex
	isClosed bool
	cancels  map[context.Context]context.CancelFunc
	running  sync.WaitGroup
}

// run calls work with a context that close also ends. It returns ErrClosed if that has ended the work.
func (l *lifetime) run(parent context.Context, work func(context.Context) error) error {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	if !l.add(ctx, cancel) {
		return ErrClosed
	}
	defer l.remove(ctx)
	err := work(ctx)
	if errors.Is(err, context.Canceled) && parent.Err() == nil {
		return ErrClosed
	}
	return err
}

func (l *lifetime) add(ctx context.Context, cancel context.CancelFunc) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isClosed {
		return false
	}
	if l.cancels == nil {
		l.cancels = map[context.Context]context.CancelFunc{}
	}
	l.cancels[ctx] = cancel
	l.running.Add(1)
	return true
}

func (l *lifetime) remove(ctx context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.cancels, ctx)
	l.running.Done()
}

// close ends all work, and waits until it has returned.
func (l *lifetime) close() {
	l.mu.Lock()
	l.isClosed = true
	for _, cancel := range l.cancels {
		cancel()
	}
	l.mu.Unlock()
	l.running.Wait()
}
