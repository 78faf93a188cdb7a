const aspen = require('aspen');
const { directory } = require('./support.cjs');

process.env.THREADS_LEFT = process.argv[2];
aspen.open(directory()).then((node) => node.kv.put('k', 'v')).then(() => 'ok', String).then(console.log);
