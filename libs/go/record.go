package metad

import (
	"encoding/json"
	"fmt"
	"time"
)

// Record is a record whose fields have been decoded into the type T.
type Record[T any] struct {
	// ID consists of the values of the key fields, joined by slashes, as in "acme/db-1".
	ID string
	// Version grows with each change of the record, but not in steps of one.
	Version   int64
	CreatedAt time.Time
	UpdatedAt time.Time
	// Owner and Fence are set while the record is owned.
	Owner string
	Fence int64
	// OwnedUntil is the end of the owner's lease, and ExpiresAt that of the record's own lease. Each
	// is zero if there is no such lease. A cache does not see renewals, so it has a lower bound.
	OwnedUntil time.Time
	ExpiresAt  time.Time
	Data       T
}

// recordKey is the part of a record's JSON that identifies the record.
type recordKey struct {
	ID string `json:"id"`
	// In a file that was saved with METAD_FORM=flat, a resource has these two fields, and its id lacks the tenant.
	TenantID   string `json:"tenantId,omitempty"`
	ResourceID string `json:"resourceId,omitempty"`
}

func (k *recordKey) fullID() string {
	if k.ResourceID != "" {
		return k.TenantID + "/" + k.ResourceID
	}
	return k.ID
}

// wireRecord is a record as a node sends it, and as the file of a cache stores it.
type wireRecord struct {
	recordKey
	Version    int64           `json:"version"`
	CreatedAt  time.Time       `json:"createdAt"`
	UpdatedAt  time.Time       `json:"updatedAt"`
	Owner      string          `json:"owner,omitempty"`
	Fence      int64           `json:"fence,omitempty"`
	OwnedUntil *time.Time      `json:"ownedUntil,omitempty"`
	ExpiresAt  *time.Time      `json:"expiresAt,omitempty"`
	Data       json.RawMessage `json:"data"`
}

func decodeRecord[T any](wire *wireRecord) (Record[T], error) {
	var record Record[T]
	if err := decodeRecordInto(wire, &record); err != nil {
		return Record[T]{}, err
	}
	return record, nil
}

func decodeRecordInto[T any](wire *wireRecord, record *Record[T]) error {
	record.ID, record.Version = wire.fullID(), wire.Version
	record.CreatedAt, record.UpdatedAt = wire.CreatedAt, wire.UpdatedAt
	record.Owner, record.Fence = wire.Owner, wire.Fence
	if wire.OwnedUntil != nil {
		record.OwnedUntil = *wire.OwnedUntil
	}
	// The expiresAt of a flat resource repeats the end of its ownership.
	if wire.ExpiresAt != nil && wire.ResourceID == "" {
		record.ExpiresAt = *wire.ExpiresAt
	}
	if err := json.Unmarshal(wire.Data, &record.Data); err != nil {
		return &causedError{ErrDecode, fmt.Errorf("%s: %w", record.ID, err)}
	}
	return nil
}
