// An OpenID provider on loopback: node provider.js HOST:PORT CERT KEY KID... The first KID signs; all are published.
// Keys are kept beside CERT, so that they survive a restart. It prints "ready" when it listens.
const crypto = require('node:crypto');
const fs = require('node:fs');
const https = require('node:https');
const { pathToFileURL } = require('node:url');

const [address, cert, key, ...kids] = process.argv.slice(2);

function signingKey(kid) {
  const file = `${cert}.${kid}.json`;
  if (!fs.existsSync(file)) {
    const { privateKey } = crypto.generateKeyPairSync('ec', { namedCurve: 'P-256' });
    fs.writeFileSync(file, JSON.stringify({ ...privateKey.export({ format: 'jwk' }), kid }));
  }
  return JSON.parse(fs.readFileSync(file));
}

import(pathToFileURL(require.resolve('oidc-provider'))).then(({ default: Provider }) => {
  const provider = new Provider(`https://${address}`, {
    jwks: { keys: kids.map(signingKey) },
    clients: [{
      client_id: 'shop/billing', client_secret: 'secret', token_endpoint_auth_method: 'client_secret_post',
      grant_types: ['client_credentials'], redirect_uris: [], response_types: [], id_token_signed_response_alg: 'ES256',
    }],
    features: {
      clientCredentials: { enabled: true },
      devInteractions: { enabled: false },
      resourceIndicators: {
        enabled: true,
        getResourceServerInfo: (_, resource) => ({
          scope: '', audience: resource, accessTokenFormat: 'jwt', jwt: { sign: { alg: 'ES256', kid: kids[0] } },
        }),
      },
    },
  });
  const [host, port] = address.split(':');
  https.createServer({ cert: fs.readFileSync(cert), key: fs.readFileSync(key) }, provider.callback())
    .listen(Number(port), host, () => console.log('ready'));
});
