/** Keeps the state of queues small in a test cluster. */
import { type TestkitFeature } from '../../testkit/testkit-feature.ts'

export const queues: TestkitFeature = {
  settings: () => ({ 'share.coordinator.state.topic.num.partitions': '1' }),
}
