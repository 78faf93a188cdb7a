// A call leaves a getter, which would load as its value.
// 0.3: REMOTE_ERROR
// 0.4: REMOTE_ERROR
// none: stored
// warns: ASPEN_DEFAULTS=0.3
'use strict';

class Cart {
  add() {
    this.line = { get total() { return 1; } };
  }
}

require('aspen').open('data').then(async (node) => {
  await node.actors.register('cart', Cart);
  console.log(await node.actors.call('cart', 'ada', 'add').then(() => 'stored', ({ code }) => code));
  await node.close();
});
