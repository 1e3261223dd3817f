package controller

import (
	"crypto/rand"
	"fmt"
	"strings"
	"time"
	"unicode/utf16"

	"github.com/chronik-stream/chronik/deploy/operator/internal/admin"
	"github.com/chronik-stream/chronik/deploy/operator/internal/api"
	"github.com/chronik-stream/chronik/deploy/operator/internal/pki"
)

// renewClient brings the data of a client's Secret up to date. A password that is there stays, so a user can set one.
func (a authority) renewClient(
	data map[string][]byte, c *api.ChronikCluster, user string, certificate bool, now time.Time,
) error {
	bootstrap, trusted := bootstrapServers(c), a.bundle(clientCA)
	java := []string{
		"bootstrap.servers", bootstrap, "ssl.truststore.type", "PEM", "ssl.truststore.certificates", string(trusted),
	}
	librdkafka := []string{"bootstrap.servers", bootstrap, "ssl.ca.location", "ca.crt"}
	if certificate {
		request := pki.Request{CommonName: user, Client: true, Lifetime: c.Spec.TLS.CertificateLifetime.Duration}
		if err := a.renew(data, "tls", clientCA, request, now); err != nil {
			return err
		}
		java = append(java, "security.protocol", "SSL", "ssl.keystore.type", "PEM",
			"ssl.keystore.certificate.chain", string(data["tls.crt"]), "ssl.keystore.key", string(data["tls.key"]))
		librdkafka = append(librdkafka, "security.protocol", "SSL",
			"ssl.certificate.location", "tls.crt", "ssl.key.location", "tls.key")
	} else {
		password := strings.TrimRight(string(data["password"]), "\r\n") // as echo and editors leave it
		if password == "" {
			password = rand.Text()
		}
		if strings.ContainsFunc(password, func(r rune) bool { return r < ' ' }) || strings.Trim(password, " ") != password {
			return blocked("the password in the Secret to be one line, without control characters or spaces at its ends")
		}
		quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
		const module = "org.apache.kafka.common.security.scram.ScramLoginModule"
		jaas := fmt.Sprintf(`%s required username="%s" password="%s";`, module, user, quote(password))
		data["password"], data["sasl.jaas.config"] = []byte(password), []byte(jaas)
		sasl := []string{"security.protocol", "SASL_SSL", "sasl.mechanism", "SCRAM-SHA-512"}
		java = append(append(java, sasl...), "sasl.jaas.config", jaas)
		librdkafka = append(append(librdkafka, sasl...), "sasl.username", user, "sasl.password", password)
	}
	data["username"], data["ca.crt"], data["bootstrap.servers"] = []byte(user), trusted, []byte(bootstrap)
	data["url"] = fmt.Appendf(nil, "https://%s:%d", serviceHost(c), admin.HTTPPort)
	data["client.properties"] = properties(java, escapeJava)
	data["librdkafka.properties"] = properties(librdkafka, func(s string) string { return s })
	return nil
}

func properties(keysAndValues []string, escape func(string) string) (text []byte) {
	for i := 0; i < len(keysAndValues); i += 2 {
		text = fmt.Appendf(text, "%s=%s\n", keysAndValues[i], escape(keysAndValues[i+1]))
	}
	return text
}

// escapeJava escapes a value for java.util.Properties, which reads Latin-1.
func escapeJava(value string) string {
	var escaped strings.Builder
	for _, unit := range utf16.Encode([]rune(value)) {
		switch {
		case unit == '\\':
			escaped.WriteString(`\\`)
		case unit == '\n':
			escaped.WriteString(`\n`)
		case unit > '~':
			fmt.Fprintf(&escaped, `\u%04x`, unit)
		default:
			escaped.WriteByte(byte(unit))
		}
	}
	return escaped.String()
}
