// A call leaves two references to one list.
// 0.3: stored
// 0.4: REMOTE_ERROR
// none: stored
'use strict';

class Cart {
  add() {
    this.lines = this.latest = ['tea'];
  }
}

require('aspen').open('data').then(async (node) => {
  await node.actors.register('cart', Cart);
  console.log(await node.actors.call('cart', 'ada', 'add').then(() => 'stored', ({ code }) => code));
  await node.close();
});
