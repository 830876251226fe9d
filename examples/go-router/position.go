package main

import (
	"fmt"
	"strings"
)

// position holds a log index for each partition. Its text form is "m1.<incarnation>.1.96,2.17".
type position struct {
	incarnation string
	indexes     map[int]int64
}

func (p *position) UnmarshalText(text []byte) error {
	parts := strings.SplitN(string(text), ".", 3)
	if len(parts) != 3 || parts[0] != "m1" {
		return fmt.Errorf("invalid position %q", text)
	}
	*p = position{parts[1], map[int]int64{}}
	for _, pair := range strings.Split(parts[2], ",") {
		var partition int
		var index int64
		if _, err := fmt.Sscanf(pair, "%d.%d", &partition, &index); err != nil {
			return fmt.Errorf("invalid position %q: %w", text, err)
		}
		p.indexes[partition] = index
	}
	return nil
}

func (p *position) String() string {
	var pairs []string
	for partition, index := range p.indexes {
		pairs = append(pairs, fmt.Sprintf("%d.%d", partition, index))
	}
	return "m1." + p.incarnation + "." + strings.Join(pairs, ",")
}

// includes reports whether p has reached other in every partition.
func (p *position) includes(other position) bool {
	for partition, index := range other.indexes {
		if index > p.indexes[partition] {
			return false
		}
	}
	return true
}

// advance keeps the highest index of each partition.
func (p *position) advance(other position) {
	for partition, index := range other.indexes {
		if index > p.indexes[partition] {
			p.indexes[partition] = index
		}
	}
}
