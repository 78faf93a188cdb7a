// The DHT counterpart of test_discovery.py: three nodes of bittorrent-dht that know only each other.
// usage: node dht_peer.cjs COUNTERPARTS_DIRECTORY
// Prints an empty object when it is ready, then the key of each put whose signature it has verified.
const crypto = require('node:crypto');

/** @param {Buffer} signature @param {Buffer} message @param {Buffer} key */
function verify(signature, message, key) {
  const jwk = { kty: 'OKP', crv: 'Ed25519', x: Buffer.from(key).toString('base64url') };
  const valid = crypto.verify(null, message, crypto.createPublicKey({ key: jwk, format: 'jwk' }), signature);
  if (valid) console.log(JSON.stringify({ key: Buffer.from(key).toString('hex') }));
  return valid;
}

async function main() {
  const { default: Dht } = await import(`${process.argv[2]}/node_modules/bittorrent-dht/client.js`);
  for (const port of [6881, 6882, 6883]) {
    const node = new Dht({ bootstrap: port === 6881 ? false : ['11.0.0.2:6881'], verify });
    await Promise.all([
      new Promise((resolve) => node.listen(port, '11.0.0.2', resolve)),
      new Promise((resolve) => node.once('ready', resolve)),
    ]);
  }
  console.log('{}');
}

main();
