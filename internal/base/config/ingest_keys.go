package config

// ingestKeys control writes through the HTTP port.
func ingestKeys() []*Key {
	return []*Key{
		key("http.ingest.enable", TypeBoolean, "true",
			"Whether the HTTP port accepts records, through _bulk, the document API and OTLP, and creates topics and "+
				"templates for them."),
		key("http.ingest.max.request.bytes", TypeInt, "104857600",
			"Maximum size of an ingest request after decompression, in bytes.", between(1<<10, 1<<30)),
	}
}

// Bool is the value of a config that is a boolean. It panics if there is no such config.
func (r *Resolved) Bool(name string) bool { return r.value(name).b }
