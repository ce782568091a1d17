package main

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/balsa-raft/balsa"
)

// requestTimeout bounds a request. Without a quorum, none succeeds.
const requestTimeout = 5 * time.Second

// handler serves one member's client requests.
func handler(node *balsa.Node[transfer, string], l *ledger) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /transfers/{id}", func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		amount, _ := strconv.ParseInt(r.FormValue("amount"), 10, 64) // zero is rejected
		t := transfer{ID: r.PathValue("id"), From: r.FormValue("from"), To: r.FormValue("to"), Amount: amount}
		if result, err := node.Propose(ctx, t); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable) // the transfer may still be applied
		} else if result.Value != "" {
			http.Error(w, result.Value, http.StatusConflict)
		}
	})
	mux.HandleFunc("GET /accounts", func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		// A transaction that starts after Read sees every transfer that any member acknowledged before this request.
		_, err := node.Read(ctx, balsa.Linearizable)
		all := map[string]int64{}
		if err == nil {
			all, err = l.balances()
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		json.NewEncoder(w).Encode(all)
	})
	mux.HandleFunc("GET /backup", func(w http.ResponseWriter, r *http.Request) {
		if _, err := node.Backup(r.Context(), w, balsa.Linearizable); err != nil {
			panic(http.ErrAbortHandler) // so that the client does not mistake a truncated backup for a complete one
		}
	})
	return mux
}
