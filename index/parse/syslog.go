package parse

import (
	"bytes"
	"regexp"
	"strconv"
	"time"
)

var (
	severities = [...]string{"emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"}
	facilities = [...]string{
		"kern", "user", "mail", "daemon", "auth", "syslog", "lpr", "news", "uucp", "cron", "authpriv", "ftp",
		"ntp", "audit", "alert", "clock", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7",
	}
)

// readSyslog reads RFC 5424 and RFC 3164. The files of rsyslog and journalctl have the latter without the priority, and often
// with a full time:
//
//	<38>1 2026-01-31T12:00:00Z web-1 sshd 812 - [origin ip="10.0.0.1"] Failed password
//	<38>Jan 31 12:00:00 web-1 sshd[812]: Failed password
//	2026-01-31T12:00:00.123456+01:00 web-1 sshd[812]: Failed password
func readSyslog(p *Parser, text []byte) bool {
	text, hasPriority := p.cutPriority(text)
	if rest, is := bytes.CutPrefix(text, []byte("1 ")); is && hasPriority {
		return p.readRFC5424(rest)
	}
	at, rest, traditional := p.cutSyslogTime(text)
	if traditional {
		text = bytes.TrimPrefix(rest, []byte(" "))
	} else {
		at, text = cutWord(text)
	}
	if !traditional && !isTime(at) {
		return false
	}
	p.addString("time", at)
	host, rest := cutWord(text)
	if !bytes.HasSuffix(host, []byte(":")) { // a local program leaves it out
		p.addGiven("host", host)
		text = rest
	} else if !traditional && !hasPriority {
		return false
	}
	tag, message := cutWord(text)
	tag, hasTag := bytes.CutSuffix(tag, []byte(":"))
	if !hasTag && !traditional && !hasPriority && !isOfRsyslog(at, host) {
		return false
	}
	if !hasTag && (!bytes.HasSuffix(tag, []byte("]")) || tag[0] == '[') { // rsyslog writes no colon for a message that came as RFC 5424
		p.addString("message", text)
		return true
	}
	program, pid, _ := bytes.Cut(tag, []byte("["))
	p.addGiven("program", program)
	p.addPID(bytes.TrimSuffix(pid, []byte("]")))
	p.addString("message", message)
	return true
}

// isOfRsyslog tells the start of a line in rsyslog's files from that of the many other logs that have a time and then a level.
func isOfRsyslog(at, host []byte) bool {
	return len(at) == len("2026-01-31T12:00:00.123456+01:00") && !levels.Match(host)
}

var levels = regexp.MustCompile(`^\W|^(?i:trace|debug|info|notice|warn|warning|error|fatal)\W*$`)

// cutPriority adds the facility and the severity of a text that starts like <38>.
func (p *Parser) cutPriority(text []byte) (rest []byte, ok bool) {
	end := bytes.IndexByte(text[:min(len(text), len("<191>"))], '>')
	if end < 0 || text[0] != '<' || !isDigits(text[1:end]) {
		return text, false
	}
	priority, _ := strconv.Atoi(stringOf(text[1:end])) // at most three digits
	if priority >= len(facilities)*len(severities) {
		return text, false
	}
	p.addString("facility", bytesOf(facilities[priority/len(severities)]))
	p.addString("severity", bytesOf(severities[priority%len(severities)]))
	return text[end+1:], true
}

func (p *Parser) addPID(pid []byte) {
	if len(pid) > 0 && string(pid) != "-" {
		p.addNumber(bytesOf("pid"), pid)
	}
}

func (p *Parser) readRFC5424(text []byte) bool {
	at, text := cutWord(text)
	host, text := cutWord(text)
	program, text := cutWord(text)
	pid, text := cutWord(text)
	id, text := cutWord(text)
	p.addGiven("time", at)
	p.addGiven("host", host)
	p.addGiven("program", program)
	p.addPID(pid)
	p.addGiven("msgid", id)
	text, fits := bytes.CutPrefix(text, []byte("-"))
	for more := !fits; more && bytes.HasPrefix(text, []byte("[")); more = fits {
		text, fits = p.cutElement(text[1:])
	}
	// rsyslog keeps the space after the tag of a message that it has received as RFC 3164.
	p.addGiven("message", bytes.TrimPrefix(bytes.TrimLeft(text, " "), []byte("\uFEFF")))
	return fits && (string(at) == "-" || isTime(at))
}

// cutElement adds the parameters of an element of structured data as sd.ID.NAME. The text starts after its bracket.
func (p *Parser) cutElement(text []byte) (rest []byte, ok bool) {
	const longestID = 64 // twice what the RFC allows
	end := bytes.IndexAny(text, " ]")
	if end < 0 || end > longestID {
		return nil, false
	}
	id := text[:end]
	for text = text[end:]; bytes.HasPrefix(text, []byte(" ")); {
		name, quoted, _ := bytes.Cut(text[1:], []byte("="))
		value, rest, closed := cutQuoted(quoted)
		if !closed || p.tooManyFields() {
			return nil, false
		}
		name = p.keep(append(append(append(append(p.made, "sd."...), id...), '.'), name...))
		p.add(name, p.unescape(value, `"\]`), plain)
		text = rest
	}
	return bytes.CutPrefix(text, []byte("]"))
}

// unescape drops the backslash before some characters.
func (p *Parser) unescape(text []byte, escaped string) []byte {
	if bytes.IndexByte(text, '\\') < 0 {
		return text
	}
	made := p.made
	for i := 0; i < len(text); i++ {
		if text[i] == '\\' && i+1 < len(text) && bytes.IndexByte(bytesOf(escaped), text[i+1]) >= 0 {
			i++
		}
		made = append(made, text[i])
	}
	return p.keep(made)
}

// cutSyslogTime reads a time like Jan 31 12:00:00 from the start of a text, and returns it as ISO 8601. Its year is the latest
// in which it is not after the record's timestamp, apart from what time zones and wrong clocks explain.
func (p *Parser) cutSyslogTime(text []byte) (complete, rest []byte, ok bool) {
	const shortest, ahead = "Jan 1 12:00:00", 7 * 24 * time.Hour
	if len(text) < len(shortest) || text[len("Jan")] != ' ' {
		return nil, nil, false
	}
	clock, _ := cutWord(text[len("Jan 31 "):])
	end := len("Jan 31 ") + len(clock)
	t, err := time.Parse(time.Stamp, stringOf(text[:end]))
	if err != nil {
		return nil, nil, false
	}
	latest := time.UnixMilli(p.timestamp).UTC().Add(ahead)
	for year := latest.Year(); year > latest.Year()-10; year-- { // February 29 may be eight years ago
		if at := t.AddDate(year, 0, 0); at.Day() == t.Day() && !at.After(latest) {
			return p.keep(at.AppendFormat(p.made, withoutZone)), text[end:], true
		}
	}
	return nil, nil, false
}
