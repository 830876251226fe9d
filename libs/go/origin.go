package metad

import "encoding/json"

// Origin says where a change came from. It is empty for a change that was made below feature level 10,
// and for the differences that a cache finds when it loads, because a snapshot has only records.
//
// Origin is not a part of [Change], because a new field would break the literals of Change that name no fields.
type Origin struct {
	// Intent is nil unless a declared command made the change.
	Intent *Intent `json:"intent,omitempty"`
	// Cause is "" if a client's command made the change. Otherwise it is "remainder", "child", "cascade",
	// "rewrite", "expiry" or "set". Later releases may add causes.
	Cause string `json:"cause,omitempty"`
	// CorrelationID and CausationID are those of the command, or "".
	CorrelationID string `json:"correlationId,omitempty"`
	CausationID   string `json:"causationId,omitempty"`
}

// Intent is the declared command that made a change.
type Intent struct {
	// Command is a name such as "MoveTenant", and Event is a name such as "TenantMoved".
	Command string `json:"command"`
	Event   string `json:"event"`
	// Input is the command's data without the key fields, as a JSON object.
	Input json.RawMessage `json:"input"`
}
