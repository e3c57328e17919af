// Calls the module `seats` with the client that OpenAPI Generator has generated into this package.
package openapi

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"testing"
)

func TestCalls(t *testing.T) {
	configuration := NewConfiguration()
	configuration.Servers = ServerConfigurations{{URL: os.Getenv("URL")}}
	api := NewAPIClient(configuration).DefaultAPI
	login := context.WithValue(context.Background(), ContextAccessToken, os.Getenv("TOKEN"))

	reserve := api.Reserve(login).ReserveRequest(ReserveRequest{Show: "go", Seat: 7, Guest: "Zoë"})
	for range 2 {
		if seat, _, err := reserve.IdempotencyKey("go").Execute(); err != nil || seat.Guest != "Zoë" {
			t.Fatal(seat, err)
		}
	}
	var refusal *GenericOpenAPIError
	if _, _, err := reserve.Execute(); !errors.As(err, &refusal) ||
		refusal.Model().(QuorateError).Error != "DUPLICATE" {
		t.Fatal(err)
	}

	fill := api.Fill(login).FillRequest(FillRequest{Show: "go", First: 8, Count: 1})
	if nothing, _, err := fill.Execute(); err != nil || nothing != nil {
		t.Fatal(nothing, err)
	}
	taken, _, err := api.Taken(login).TakenRequest(TakenRequest{Show: "go"}).Execute()
	if err != nil || !slices.Equal(taken, []int64{7, 8}) {
		t.Fatal(taken, err)
	}

	// The first integer needs over 32 bits, and an answer has the digits of the second.
	stalls, box := int64(1)<<40, int64(1)<<60
	cents := map[string]QuorateInt64{"stalls": {Int64: &stalls}, "box": {Int64: &box}}
	show := Show{Genre: OPERA, Cents: cents, Parts: []Show{}}
	announce := api.Announce(login).AnnounceRequest(AnnounceRequest{Name: "go", Show: show})
	if before, _, err := announce.Execute(); err != nil || before != nil {
		t.Fatal(before, err)
	}
	before, _, err := announce.Execute()
	if err != nil || before.Genre != OPERA || *before.Cents["stalls"].Int64 != stalls ||
		*before.Cents["box"].String != "1152921504606846976" {
		t.Fatal(before, err)
	}
}

// The variant Cleared has no fields, so only its name keeps it from matching each change.
func TestVariants(t *testing.T) {
	var change Change
	err := json.Unmarshal([]byte(`{"type": "Reserved", "show": "go", "seat": 7}`), &change)
	if err != nil || change.ChangeCleared != nil || change.ChangeReserved.Seat != 7 {
		t.Fatal(change, err)
	}
}
