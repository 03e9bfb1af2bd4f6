package admin_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/admin"
)

// A program serves the API below /logmesh, beside its own routes. The command logmesh takes that URL in --node.
func ExampleNew() {
	ctx := context.Background()
	node, err := logmesh.Open(ctx, logmesh.Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	group, err := node.Join(ctx, logmesh.GroupConfig{Key: logmesh.NewKey(), Found: true})
	if err != nil {
		log.Fatal(err)
	}

	mux := http.NewServeMux()
	mux.Handle("/logmesh/", http.StripPrefix("/logmesh", admin.New(node, group, admin.Options{Token: "a long random secret"})))

	for _, token := range []string{"a guess", "a long random secret"} {
		request, answer := httptest.NewRequest(http.MethodGet, "/logmesh/v1/status", nil), httptest.NewRecorder()
		request.Header.Set("Authorization", "Bearer "+token)
		mux.ServeHTTP(answer, request)
		fmt.Println(answer.Code)
	}
	// Output:
	// 401
	// 200
}
