package chart

import "text/template"

// picture is a chart after layout.
type picture struct {
	Chart
	Width, Height, Left, Right, Top, Bottom, Middle int
	XTicks, YTicks                                  []tick
	Paths                                           []path
}

// path is a line with its position in the legend.
type path struct {
	Line
	Places string
	Legend int
}

var svg = template.Must(template.New("svg").Parse(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {{.Width}} {{.Height}}" font-family="sans-serif" font-size="12">
<rect width="100%" height="100%" fill="white"/>
<text x="{{.Left}}" y="22" font-size="15">{{html .Title}}</text>
{{- range .YTicks}}
<line x1="{{$.Left}}" x2="{{$.Right}}" y1="{{.At}}" y2="{{.At}}" stroke="#ddd"/><text x="{{$.Left}}" dx="-6" dy="4" y="{{.At}}" text-anchor="end">{{.Text}}</text>
{{- end}}
{{- range .XTicks}}
<line y1="{{$.Top}}" y2="{{$.Bottom}}" x1="{{.At}}" x2="{{.At}}" stroke="#eee"/><text x="{{.At}}" y="{{$.Bottom}}" dy="16" text-anchor="middle">{{.Text}}</text>
{{- end}}
<text x="{{.Middle}}" y="{{.Bottom}}" dy="38" text-anchor="middle">{{html .X}}</text>
<text transform="translate(16 {{.Bottom}}) rotate(-90)">{{html .Y}}</text>
{{- range .Paths}}
<polyline points="{{.Places}}" fill="none" stroke="{{.Color}}" stroke-width="2"{{if .Dashed}} stroke-dasharray="6 4"{{end}}/>
<text x="{{$.Right}}" dx="14" dy="4" y="{{.Legend}}" fill="{{.Color}}">{{if .Dashed}}- -{{else}}—{{end}} {{html .Name}}</text>
{{- end}}
</svg>
`))
