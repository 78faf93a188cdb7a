import { connect } from 'aspen';
import useFeatures from './features.cjs';

connect().then(async (node) => {
  await useFeatures(node);
  await node.close();
  console.log('ok');
});
