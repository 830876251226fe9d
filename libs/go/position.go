package metad

import (
	"fmt"
	"sort"
	"strconv"
	"strings"
)

// position holds a log index for each of several partitions. Its text form is
// "m1.<incarnation>.1.96,2.17". The zero value names no partition.
type position struct {
	incarnation string
	indexes     map[uint64]uint64
}

func (p *position) UnmarshalText(text []byte) error {
	parts := strings.SplitN(string(text), ".", 3)
	if len(parts) != 3 || parts[0] != "m1" {
		return fmt.Errorf("invalid position %q", text)
	}
	*p = position{parts[1], map[uint64]uint64{}}
	for _, pair := range strings.Split(parts[2], ",") {
		// In a position that was stored with METAD_FORM=flat, each pair repeats the beginning.
		left, right, _ := strings.Cut(strings.TrimPrefix(pair, "m1."+p.incarnation+"."), ".")
		partition, partitionErr := strconv.ParseUint(left, 10, 64)
		index, indexErr := strconv.ParseUint(right, 10, 64)
		if partitionErr != nil || indexErr != nil {
			return fmt.Errorf("invalid position %q", text)
		}
		p.indexes[partition] = index
	}
	return nil
}

func (p position) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

func (p position) String() string {
	pairs := make([]string, 0, len(p.indexes))
	for partition, index := range p.indexes {
		pairs = append(pairs, fmt.Sprintf("%d.%d", partition, index))
	}
	sort.Strings(pairs)
	return "m1." + p.incarnation + "." + strings.Join(pairs, ",")
}

func (p position) isEmpty() bool { return len(p.indexes) == 0 }

// includes reports whether p has reached other in every partition of other.
func (p position) includes(other position) bool {
	for partition, index := range other.indexes {
		if index > p.indexes[partition] {
			return false
		}
	}
	return true
}

// isBefore reports whether other is ahead in a partition that both positions name.
func (p position) isBefore(other position) bool {
	for partition, index := range other.indexes {
		if own, ok := p.indexes[partition]; ok && own < index {
			return true
		}
	}
	return false
}

// advance keeps the highest index of each partition.
func (p position) advance(other position) {
	for partition, index := range other.indexes {
		if index >= p.indexes[partition] {
			p.indexes[partition] = index
		}
	}
}

func (p position) clone() position {
	clone := position{p.incarnation, make(map[uint64]uint64, len(p.indexes))}
	clone.advance(p)
	return clone
}
