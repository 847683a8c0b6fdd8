/** The `./streams` package entry point: the public API of the stream-processing library. */
export {
  type CogroupedKStream,
  type Emit,
  type Expiring,
  type KeySelector,
  type ForeignKey,
  type GlobalKTable,
  type JoinWithin,
  type KGroupedStream,
  type KGroupedTable,
  type KStream,
  type KTable,
  type NewValueSerde,
  type MaybeStored,
  type Merge,
  type Named,
  type Ordered,
  type NewSerdes,
  type SessionWindowedKStream,
  type StateStored,
  type Stored,
  type TableLookup,
  type WindowedCogroup,
  type WindowedKStream,
  type WindowStored,
} from '../core/topology/builder/dsl.ts'
export {
  StreamsBuilder,
  type From,
  type TableOptions,
} from '../core/topology/builder/streams-builder.ts'
export { windows, type SessionWindow, type TimeWindow } from '../core/topology/builder/windows.ts'
export {
  compareTopologies,
  type TopologyComparison,
} from '../core/topology/changes/compare-topologies.ts'
export { type TopologyChange } from '../core/topology/changes/input-changes.ts'
export {
  type AsyncContext,
  type AsyncFunction,
  type AsyncOptions,
} from '../core/topology/async/async-call.ts'
export { type OutOfOrder } from '../core/topology/operators/record-sorter.ts'
export { type Punctuation, type TaskTime } from '../core/topology/operator.ts'
export {
  type Forwarded,
  type Processor,
  type ProcessorContext,
  type StoreHandle,
} from '../core/topology/operators/processor.ts'
export {
  type TimestampOf,
  type Topic,
  type TopicSink,
} from '../core/topology/operators/source-sink.ts'
export { type RecordHeader, type StreamRecord } from '../core/topology/record.ts'
export { type KeyValueStore } from '../core/topology/stores/key-value-store.ts'
export {
  TopologyTestDriver,
  type DriverOptions,
  type DriverDrop,
  type PipedRecord,
  type ReadRecord,
} from '../client/test-driver.ts'
export { OperatorError, TopologyError } from '../core/topology/topology-error.ts'
export { type Topology } from '../core/topology/topology.ts'
export { type Serde, type Windowed } from '../../../base/serde.ts'
export { type StandardSchema } from '../../../client/validated-json.ts'
export { serde } from '../../exports.ts'
export { topic, type TopicHandle, type TopicSerdes } from '../../../client/topic-handle.ts'
export { type ModuleUrl, StreamsApp } from '../client/streams-app.ts'
export {
  type RejectedRecords,
  replayDroppedRecords,
  type ReplayResult,
} from '../client/replay/replay-dropped.ts'
export { type StoreView } from '../client/queries/store-view.ts'
export { type StoreRow } from '../core/topology/stores/store.ts'
export { type TaskMetrics } from '../client/tasks/task-context.ts'
export {
  type FailedRecord,
  type StreamsFailureAction,
  type StreamsEvent,
  type StreamsClient,
  type StreamsFailure,
  type StreamsOptions,
} from '../client/streams-options.ts'
export { type TimeGap } from '../core/topology/time/time-gaps.ts'
