package metad

import (
	"context"
	"fmt"
	"math"
)

// pageItemsMax is the greatest limit that a node accepts for one page.
const pageItemsMax = 1000

type listSettings struct{ limit int }

// ListOption configures one call of [List].
type ListOption func(*listSettings)

// Limit makes [List] return only the first records. The count must be positive.
func Limit(count int) ListOption {
	return func(s *listSettings) { s.limit = count }
}

// List returns the records that match a filter, such as Fields{"cell": "eu-1"}, or all records if the
// filter is nil. The kind is named by its plural, such as "placements". docs/reference/filters.md
// describes the filters and the order.
//
// List reads page after page. Each page reflects every command that was acknowledged before the call, but
// the pages do not describe one instant. Each is retried until ctx ends, or for 30 seconds if ctx has
// no deadline. If a record does not fit the type T, List fails with [ErrDecode].
func List[T any](ctx context.Context, c *Client, plural string, filter Fields, options ...ListOption) ([]Record[T], error) {
	settings := listSettings{limit: math.MaxInt}
	for _, option := range options {
		option(&settings)
	}
	if settings.limit < 1 {
		return nil, fmt.Errorf("%w: the limit %d is not positive", ErrInvalidArgument, settings.limit)
	}
	if err := checkName("plural", plural); err != nil {
		return nil, err
	}
	subject := c.subject("query", requestName("List", plural))
	request := struct {
		Params Fields `json:"params,omitempty"`
		Limit  int    `json:"limit"`
		Cursor string `json:"cursor,omitempty"`
	}{Params: filter}
	var records []Record[T]
	for {
		if request.Limit = settings.limit - len(records); request.Limit > pageItemsMax {
			request.Limit = pageItemsMax
		}
		var page queryReply
		if _, err := c.call(ctx, subject, request, &page); err != nil {
			return nil, err
		}
		first := len(records)
		records = append(records, make([]Record[T], len(page.Items))...)
		for i := range page.Items {
			if err := decodeRecordInto(&page.Items[i], &records[first+i]); err != nil {
				return nil, err
			}
		}
		if request.Cursor = page.Cursor; page.Cursor == "" || len(records) >= settings.limit {
			return records, nil
		}
	}
}
