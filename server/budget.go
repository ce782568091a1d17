package server

func nothingHeld() {}
