//go:build js && wasm

// Command wasm exposes package play to a browser. The page calls the functions of the global object balsa, which take
// and return JSON. An error is returned as {"error": "..."}.
package main

import (
	"encoding/json"
	"fmt"
	"syscall/js"
	"time"

	"github.com/balsa-raft/balsa/internal/page/play"
	"github.com/balsa-raft/balsa/internal/sim/guided"
)

var player *play.Player

func main() {
	js.Global().Set("balsa", map[string]any{
		// open starts a run that replaces the previous one.
		"open": function(func(args []js.Value) (any, error) {
			var r play.Run
			if err := json.Unmarshal([]byte(args[0].String()), &r); err != nil {
				return nil, err
			}
			p, err := play.Open(r)
			if err != nil {
				return nil, err
			}
			if player != nil {
				player.Close()
			}
			player = p
			return p.Header, nil
		}),
		// on advances the run until a simulated time in milliseconds, by at most the given number of steps.
		"on": function(func(args []js.Value) (any, error) {
			ms := player.On(time.Duration(args[0].Float()*1e6), args[1].Int())
			return map[string]any{"moments": ms, "over": player.Over(), "told": player.IsStoryOver()}, nil
		}),
		// skip advances the run to a step that the page has already seen.
		"skip": function(func(args []js.Value) (any, error) {
			player.Skip(uint64(args[0].Float()))
			return nil, nil
		}),
		"act":   function(func(args []js.Value) (any, error) { return player.Do(args[0].String()), nil }),
		"parse": function(func(args []js.Value) (any, error) { return play.Parse(args[0].String()) }),
		"deeds": function(func([]js.Value) (any, error) { return guided.Deeds(), nil }),
		// trace returns the hash of all events so far, which tests compare.
		"trace": function(func([]js.Value) (any, error) { return fmt.Sprintf("%x", player.Trace()), nil }),
	})
	select {}
}

func function(f func(args []js.Value) (any, error)) js.Func {
	return js.FuncOf(func(_ js.Value, args []js.Value) any {
		response, err := f(args)
		if err != nil {
			response = map[string]string{"error": err.Error()}
		}
		b, err := json.Marshal(response)
		if err != nil {
			panic(err)
		}
		return string(b)
	})
}
