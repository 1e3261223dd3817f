package parse

import "bytes"

// readCRI reads a line that containerd or CRI-O has written. It uses the names of Docker's JSON:
//
//	2026-01-31T12:00:00.123456789Z stderr F connection refused
func readCRI(p *Parser, text []byte) bool {
	at, text := cutWord(text)
	stream, text := cutWord(text)
	tags, text := cutWord(text)
	tag, _, _ := bytes.Cut(tags, []byte(":"))
	if string(stream) != "stdout" && string(stream) != "stderr" || string(tag) != "F" && string(tag) != "P" || !isTime(at) {
		return false
	}
	p.addString("time", at)
	p.addString("stream", stream)
	if string(tag) == "P" { // the next line continues it
		p.add(bytesOf("partial"), bytesOf("true"), encoded)
	}
	p.addString("log", text)
	return true
}
