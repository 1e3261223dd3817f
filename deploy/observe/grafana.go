package observe

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"
)

type object = map[string]any

// gridWidth is the width of a dashboard, in Grafana's units.
const gridWidth = 24

var (
	source   = object{"type": "prometheus", "uid": "${datasource}"}
	selector = regexp.MustCompile(`\b(up|(chronik|process)_\w+)\b\{?`)
)

// JSON is the file that Grafana imports.
func (d Dashboard) JSON() ([]byte, error) {
	var panels []object
	x, y := 0, 0
	for i, p := range d.panels {
		shown, w, h := p.shown()
		shown["id"], shown["gridPos"] = i+1, object{"x": x, "y": y, "w": w, "h": h}
		panels = append(panels, shown)
		x += w
		if x >= gridWidth {
			x, y = 0, y+h
		}
	}
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	err := e.Encode(object{
		"uid": "chronik-" + strings.ToLower(d.Title), "title": "Chronik " + d.Title, "tags": []string{"chronik"},
		"schemaVersion": 39, "refresh": "30s", "time": object{"from": "now-1h", "to": "now"}, "graphTooltip": 1, "panels": panels,
		"links": []object{{"type": "dashboards", "tags": []string{"chronik"}, "includeVars": true, "keepTime": true}},
		"templating": object{"list": []object{
			{"name": "datasource", "label": "Prometheus", "type": "datasource", "query": "prometheus"},
			{"name": "job", "label": "Cluster", "type": "query", "datasource": source, "query": "label_values(chronik_ready, job)", "refresh": 2},
		}},
	})
	return out.Bytes(), err
}

// shown returns the panel in Grafana's format, and its size.
func (p panel) shown() (_ object, width, height int) {
	target, field := object{"refId": "A", "expr": inJob(p.query)}, object{"unit": p.unit, "min": 0}
	shown := object{"title": p.title, "datasource": source, "targets": []object{target}, "fieldConfig": object{"defaults": field}}
	if p.legend != "" {
		shown["type"], target["legendFormat"] = "timeseries", p.legend
		return shown, gridWidth / 3, 8
	}
	shown["type"], target["instant"] = "stat", true
	field["thresholds"] = object{"mode": "absolute", "steps": []object{ // the first is the color of "No data"
		{"color": "text", "value": nil}, {"color": "green", "value": 0}, {"color": "red", "value": 1},
	}}
	return shown, gridWidth / 4, 4
}

// inJob confines each metric of a query to the chosen cluster.
func inJob(query string) string {
	return selector.ReplaceAllStringFunc(query, func(metric string) string {
		if strings.HasSuffix(metric, "{") {
			return metric + `job="$job", `
		}
		return metric + `{job="$job"}`
	})
}
