package dsl

import (
	"errors"
	"fmt"
)

// The types of an Error, as Elasticsearch names them. All result in status 400.
const (
	ParsingException = "parsing_exception"          // a clause or option is unknown or malformed
	IllegalArgument  = "illegal_argument_exception" // valid syntax, but not allowed
	TooManyClauses   = "too_many_clauses"           // a limit on the number of clauses is exceeded
)

// Error explains why a request is rejected, in the client's terms.
type Error struct {
	Type, Reason string
	Line, Col    int // the position in the JSON, from 1; 0 if there is none
}

func (e *Error) Error() string {
	if e.Line > 0 {
		return fmt.Sprintf("%s: %s (line %d, column %d)", e.Type, e.Reason, e.Line, e.Col)
	}
	return e.Type + ": " + e.Reason
}

// Errorf returns an Error of a type, without a position.
func Errorf(kind, format string, args ...any) *Error {
	return &Error{Type: kind, Reason: fmt.Sprintf(format, args...)}
}

// reason returns an error's message without its type.
func reason(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Reason
	}
	return err.Error()
}
