package raftmeta

import "slices"

// Endpoint is where clients reach a broker by one of its listeners.
type Endpoint struct {
	Listener string
	Host     string
	Port     int32
}

func endpointFields(c *coder, x *Endpoint) {
	c.name(&x.Listener)
	c.name(&x.Host)
	c.int32(&x.Port)
}

// endpointsFields walks a list of endpoints. An empty list is omitted.
func endpointsFields(c *coder, all *[]Endpoint) {
	list(c, all, 3, endpointFields)
	if c.decoding && c.err == nil && len(*all) == 0 {
		c.corrupt("no endpoints")
	}
}

// At returns a copy of the broker with the Kafka address of a listener. ok is false if the broker does not have that
// listener.
func (b *Broker) At(listener string) (seen *Broker, ok bool) {
	i := slices.IndexFunc(b.Endpoints, func(x Endpoint) bool { return x.Listener == listener })
	if i < 0 {
		return nil, false
	}
	next := *b
	next.KafkaHost, next.KafkaPort = b.Endpoints[i].Host, b.Endpoints[i].Port
	return &next, true
}

// SetEndpoints sets the addresses of a broker's additional listeners.
type SetEndpoints struct {
	Broker      int32
	BrokerEpoch int64
	Endpoints   []Endpoint
}

func (*SetEndpoints) kind() kind { return kindSetEndpoints }

func (x *SetEndpoints) fields(c *coder) {
	c.int32(&x.Broker)
	c.int64(&x.BrokerEpoch)
	list(c, &x.Endpoints, 3, endpointFields)
}

func (x *SetEndpoints) apply(e *edit) (Result, error) {
	b, err := e.currentBroker(x.Broker, x.BrokerEpoch)
	if err != nil {
		return Result{}, err
	}
	if b.Levels.firstOnly() { // its encoding has no field for endpoints
		return Result{}, ErrInvalidRequest
	}
	next := *b
	next.Endpoints = x.Endpoints
	e.putBroker(&next)
	return Result{}, nil
}
