// Package simtest implements the state-space search for the simulations. A simulation supplies a world
// and its possible moves. The search explores every interleaving or performs random walks, and
// minimizes any trace that violates an invariant.
package simtest

import (
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/testkit/ci"
)

// ErrTooLarge comes from a move for which the model has no room. The search skips that move.
var ErrTooLarge = errors.New("the model has no room for this move")

// World is a simulated state that can be searched with moves of type M. An error from Apply is a
// broken invariant.
type World[M Move] interface {
	played[M]
	Hash(seed maphash.Seed) uint64
	CalmAll(classes map[string]int) error
}

type played[M Move] interface {
	Moves(ms []M) []M
	Apply(m M) error
}

// branching is a pointer to a world that is copied by its value W.
type branching[W any, M Move] interface {
	*W
	World[M]
}

// Move is one step from a world to the next.
type Move interface {
	comparable
	Further() bool // it is not a fault
}

// Result is the result of a search.
type Result[M Move] struct {
	States, Depth int
	Whole         bool // every interleaving within the budgets was seen
	Trace         []M
	Err           error
	Classes       map[string]int // how calm ends; "" is as expected
	Calm          int            // worlds that were settled
}

// searcher visits every reachable world once.
type searcher[W any, M Move, P branching[W, M]] struct {
	Result[M]
	seed   maphash.Seed
	seen   map[uint64]struct{}
	limit  int
	sample uint64 // one world in this many is settled; 0: none
	// repeatable samples by the order of the visits, and not by the hash, whose seed differs in each run.
	repeatable bool
}

// Explore visits the worlds that can be reached from start, at most limit of them. It lets one
// world in sample become calm.
func Explore[W any, M Move, P branching[W, M]](start P, limit int, sample uint64) Result[M] {
	return (&searcher[W, M, P]{limit: limit, sample: sample}).explore(start)
}

// ExploreRepeatably is Explore with the same sample in each run, so that it always finds the same error first.
func ExploreRepeatably[W any, M Move, P branching[W, M]](start P, limit int, sample uint64) Result[M] {
	return (&searcher[W, M, P]{limit: limit, sample: sample, repeatable: true}).explore(start)
}

func (s *searcher[W, M, P]) explore(start P) Result[M] {
	s.seed = maphash.MakeSeed()
	s.seen = make(map[uint64]struct{})
	s.Classes = make(map[string]int)
	s.Whole = true
	s.visit(start, start.Hash(s.seed), 0)
	s.States = len(s.seen)
	if s.Err == nil {
		s.Trace = nil
	}
	return s.Result
}

// visit returns false when the search is over.
func (s *searcher[W, M, P]) visit(w P, hash uint64, depth int) bool {
	s.seen[hash] = struct{}{}
	s.Depth = max(s.Depth, depth)
	if s.repeatable {
		hash = uint64(len(s.seen) - 1)
	}
	if s.sample > 0 && hash%s.sample == 0 {
		s.Calm++
		s.Err = w.CalmAll(s.Classes)
		if s.Err != nil {
			return false
		}
	}
	var buf [64]M
	for _, m := range w.Moves(buf[:0]) {
		branch := *w
		next := P(&branch)
		s.Trace = append(s.Trace, m)
		err := next.Apply(m)
		switch {
		case errors.Is(err, ErrTooLarge):
			s.Whole = false
		case err != nil:
			s.Err = err
			return false
		default:
			if h := next.Hash(s.seed); !s.has(h) {
				if len(s.seen) >= s.limit {
					s.Whole = false
					return false
				}
				if !s.visit(next, h, depth+1) {
					return false
				}
			}
		}
		s.Trace = s.Trace[:len(s.Trace)-1]
	}
	return true
}

func (s *searcher[W, M, P]) has(h uint64) bool {
	_, ok := s.seen[h]
	return ok
}

func (e Result[M]) String() string {
	how := "bounded"
	if e.Whole {
		how = "whole"
	}
	return fmt.Sprintf("%d worlds, depth %d, %s; %s", e.States, e.Depth, how, e.Ends())
}

// Ends says how calm ended.
func (e Result[M]) Ends() string {
	var ends []string
	total := 0
	for _, c := range slices.Sorted(maps.Keys(e.Classes)) {
		total += e.Classes[c]
		if c != "" {
			ends = append(ends, fmt.Sprintf("%d %s", e.Classes[c], c))
		}
	}
	s := fmt.Sprintf("%d of %d calm walks ended well", e.Classes[""], total)
	if len(ends) > 0 {
		s += " (" + strings.Join(ends, "; ") + ")"
	}
	return s
}

// Effort is how many worlds are visited for a start that is searched completely and for one
// that is not, how many random steps are made, and one world in how many is settled.
type Effort struct {
	Whole, Capped, Steps int
	Sample               uint64
}

// Efforts returns a small effort, except in the stage simulation, which searches for about a quarter of an hour.
func Efforts() Effort {
	if ci.In(ci.Simulation) {
		return Effort{4_000_000, 1_000_000, 10_000_000, 64}
	}
	return Effort{300, 150, 4_000, 64}
}

// Shorten removes from a trace what is not needed for the error.
func Shorten[W any, M Move, P branching[W, M]](start P, trace []M) []M {
	fails := func(ms []M) bool {
		branch := *start
		w := P(&branch)
		for _, m := range ms {
			if !slices.Contains(w.Moves(nil), m) {
				return false
			}
			if err := w.Apply(m); err != nil {
				return !errors.Is(err, ErrTooLarge)
			}
		}
		return w.CalmAll(make(map[string]int)) != nil
	}
	if !fails(trace) {
		return trace
	}
	for again := true; again; {
		again = false
		for k := range slices.Backward(trace) {
			if k >= len(trace) {
				continue
			}
			if less := slices.Delete(slices.Clone(trace), k, k+1); fails(less) {
				trace = less
				again = true
			}
		}
	}
	return trace
}

// Walk makes random moves. Most of them make progress; otherwise the faults, which are far
// more, would end it too early.
func Walk[M Move](w played[M], rng *rand.Rand, steps int) ([]M, error) {
	var done, ms, further []M
	rare := 2 + rng.IntN(30)
	for range steps {
		ms = w.Moves(ms[:0])
		if len(ms) == 0 {
			return done, nil
		}
		further = further[:0]
		for _, m := range ms {
			if m.Further() {
				further = append(further, m)
			}
		}
		if len(further) == 0 || rng.IntN(rare) == 0 {
			further = ms
		}
		m := further[rng.IntN(len(further))]
		done = append(done, m)
		if err := w.Apply(m); err != nil {
			return done, err
		}
	}
	return done, nil
}
