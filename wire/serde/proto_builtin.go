package serde

import (
	"fmt"
	"strings"
)

// Serializers never register the files under google/protobuf, google/type and confluent. The compiler has the first.
// The others are declared here, with what their wire format needs.

// wellKnownFiles cannot be replaced by a reference, because the walker relies on their fields.
const wellKnownFiles = "google/protobuf/"

// builtinProto returns the text of a built-in file.
func builtinProto(name string) (text string, ok bool) {
	if base, is := strings.CutPrefix(name, "google/type/"); is {
		text = googleType(strings.TrimSuffix(base, ".proto"))
		return `syntax = "proto3"; package google.type; ` + text, text != ""
	}
	switch name {
	case "confluent/meta.proto":
		text = `package confluent; import "google/protobuf/descriptor.proto";
			message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; repeated Rule rules = 4; }
			` + declare("Rule", "string name, string doc, string expr, string sql")
		for _, of := range [][2]string{
			{"File", "file"}, {"Message", "message"}, {"Field", "field"}, {"Enum", "enum"}, {"EnumValue", "enum_value"},
		} {
			text += fmt.Sprintf("extend google.protobuf.%sOptions { Meta %s_meta = 1088; }", of[0], of[1])
		}
	case "confluent/type/decimal.proto", "confluent/types/decimal.proto":
		text = "package confluent.type;" + declare("Decimal", "bytes value, uint32 precision, int32 scale")
	case "confluent/type/variant.proto":
		text = "package confluent.type;" + declare("Variant", "bytes metadata, bytes value")
	}
	return `syntax = "proto3"; ` + text, text != ""
}

func googleType(name string) string {
	switch name {
	case "calendar_period":
		return enumerate("CalendarPeriod", "CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR")
	case "color":
		return `import "google/protobuf/wrappers.proto";` +
			declare("Color", "float red, float green, float blue, google.protobuf.FloatValue alpha")
	case "date":
		return declare("Date", "int32 year, int32 month, int32 day")
	case "datetime":
		return `import "google/protobuf/duration.proto";
			message DateTime {
				int32 year = 1; int32 month = 2; int32 day = 3; int32 hours = 4; int32 minutes = 5; int32 seconds = 6;
				int32 nanos = 7; oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }
			}` + declare("TimeZone", "string id, string version")
	case "dayofweek":
		return enumerate("DayOfWeek", "DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY")
	case "decimal":
		return declare("Decimal", "string value")
	case "expr":
		return declare("Expr", "string expression, string title, string description, string location")
	case "fraction":
		return declare("Fraction", "int64 numerator, int64 denominator")
	case "interval":
		return `import "google/protobuf/timestamp.proto";` +
			declare("Interval", "google.protobuf.Timestamp start_time, google.protobuf.Timestamp end_time")
	case "latlng":
		return declare("LatLng", "double latitude, double longitude")
	case "localized_text":
		return declare("LocalizedText", "string text, string language_code")
	case "money":
		return declare("Money", "string currency_code, int64 units, int32 nanos")
	case "month":
		return enumerate("Month",
			"MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER")
	case "phone_number":
		return `message PhoneNumber { ` + declare("ShortCode", "string region_code, string number") +
			`oneof kind { string e164_number = 1; ShortCode short_code = 2; } string extension = 3; }`
	case "postal_address":
		return declare("PostalAddress", "int32 revision, string region_code, string language_code, string postal_code, "+
			"string sorting_code, string administrative_area, string locality, string sublocality, "+
			"repeated string address_lines, repeated string recipients, string organization")
	case "quaternion":
		return declare("Quaternion", "double x, double y, double z, double w")
	case "timeofday":
		return declare("TimeOfDay", "int32 hours, int32 minutes, int32 seconds, int32 nanos")
	}
	return ""
}

// declare returns a message whose fields are numbered from 1.
func declare(name, fields string) string {
	text := "message " + name + " {"
	for i, field := range strings.Split(fields, ",") {
		text += fmt.Sprintf("%s = %d;", field, i+1)
	}
	return text + "}"
}

// enumerate returns an enum whose values are numbered from 0.
func enumerate(name, values string) string {
	text := "enum " + name + " {"
	for i, value := range strings.Fields(values) {
		text += fmt.Sprintf("%s = %d;", value, i)
	}
	return text + "}"
}
