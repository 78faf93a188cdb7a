/* global test, vi */
import { connect } from 'aspen';
import useFeatures from './features.cjs';

test('features with real and fake timers', async () => {
  const node = await connect();
  await useFeatures(node);
  vi.useFakeTimers();
  await useFeatures(node);
  await node.close();
});
