/**
 * The codecs that store a value as its position in a list, each with samples of every value. Some of these values last
 * only milliseconds, so no archive has them.
 */
import { ByteReader } from '../../src/base/bytes.ts'
import { serde } from '../../src/features/schemas/sdk/serde.ts'
import * as members from '../../src/log/coordinators/core/group/member-progress.ts'
import * as jobs from '../../src/features/queues/core/coordinator/job-records.ts'
import * as transactions from '../../src/log/coordinators/core/transaction/transaction-codec.ts'
import * as tables from '../../src/features/tables/core/schema.ts'
import * as manifests from '../../src/features/tables/core/table/manifest.ts'
import * as manifestLists from '../../src/features/tables/core/table/manifest-list.ts'
import * as compression from '../../src/protocol/core/record/compression.ts'
import * as shares from '../../src/features/queues/core/partition/saved-share.ts'
import * as entries from '../../src/features/queues/core/schedule/entry.ts'
import * as joins from '../../src/features/streams/core/topology/operators/foreign-key-join.ts'
import * as journal from '../../src/log/storage/journal/journal-group.ts'
import * as rows from '../../src/log/storage/table/rows.ts'

interface Codec {
  /** The module, relative to `src`. */
  readonly file: string
  readonly samples: readonly object[]
  /** `released` is that module in a release. */
  readonly encode: (
    released: never,
    sample: never,
  ) => Uint8Array | { readonly key?: Uint8Array; readonly value?: Uint8Array }
  /** Uses the module of this version. */
  readonly decode: (value: Uint8Array, key: Uint8Array) => unknown
}

const target = { topicId: 'AQIDBAUGBwgJCgsMDQ4PEA', partition: 3 }
const bytes = Uint8Array.of(1, 2)
const run = {
  first: 1,
  next: 9,
  epoch: 2,
  batchCount: 3,
  maxTimestampMs: 4,
  headersCrc: 5,
  length: 600,
}
const location = 's3://bucket/table'

export const codecs: Readonly<Record<string, Codec>> = {
  'share states': {
    file: 'features/queues/core/partition/saved-share.ts',
    samples: [{}, { startedCount: 5 }].map((version) => ({
      ...version,
      endOffset: 99,
      deadCount: 1,
      savedAtMs: 2,
      open: ['free', 'held', 'rejected', 'exhausted'].map((phase, at) => ({
        phase,
        first: 10 * at,
        last: 10 * at + 4,
        deliveryCount: 3,
        waitMs: 7,
        workerId: phase === 'held' ? 'w' : '',
      })),
    })),
    encode: (released: typeof shares, sample) => released.encodeShare(sample),
    decode: shares.decodeShare,
  },
  'job statuses': {
    file: 'features/queues/core/coordinator/job-records.ts',
    samples: [
      ...['unfinished', 'completed', 'dead'].map((outcome) => ({
        outcome,
        cancelledIn: 'waiting',
      })),
      ...['waiting', 'running', 'retrying'].map((cancelledIn) => ({
        outcome: 'cancelled',
        cancelledIn,
      })),
      { outcome: 'retried', cancelledIn: 'waiting' },
    ].map((state) => ({
      ...target,
      type: 'job-status',
      groupId: 'g',
      offset: 9,
      status: {
        ...state,
        generation: 'a',
        attempts: 1,
        changedAtMs: 2,
        expiresAtMs: 3,
        retryAtMs: 4,
        lastError: 'b',
        resultError: 'c',
        progress: Uint8Array.of(5),
        result: bytes,
      },
    })),
    encode: (released: typeof jobs, sample) => released.encodeJobRecord(sample),
    decode: (value, key) => {
      const reader = new ByteReader(key)
      return jobs.decodeJobRecord(reader.int16(), reader, new ByteReader(value))
    },
  },
  'transaction states': {
    file: 'log/coordinators/core/transaction/transaction-codec.ts',
    samples: [
      'empty',
      'ongoing',
      'prepare-commit',
      'prepare-abort',
      'complete-commit',
      'complete-abort',
    ].map((state) => ({
      transactionalId: 'bank',
      value: {
        state,
        producerId: 1,
        producerEpoch: 2,
        previousProducerId: 3,
        nextProducerId: 4,
        timeoutMs: 5,
        startedAtMs: 6,
        updatedAtMs: 7,
        topics: [{ topic: 't', partitions: [8] }],
        resumableFrom: { producerId: 9, producerEpoch: 10 },
      },
    })),
    encode: (released: typeof transactions, sample) => released.transactionCodec.encode(sample),
    decode: (value, key) => transactions.transactionCodec.decode({ key, value }),
  },
  'member states': {
    file: 'log/coordinators/core/group/member-progress.ts',
    samples: ['stable', 'unrevoked', 'unreleased'].map((state) => ({ state })),
    encode: (released: typeof members, { state }) =>
      Uint8Array.of(released.memberStateNumbers[state]),
    decode: ([code = -1]) => ({ state: members.memberStates[code] }),
  },
  'scheduled entries': {
    file: 'features/queues/core/schedule/entry.ts',
    samples: [
      ...['at', 'delay', 'dead'].map((kind) => ({ kind })),
      { kind: 'incoming', name: 'n', incoming: { kind: 'at', ifPending: 'replace' } },
      { kind: 'incoming', name: 'n', incoming: { kind: 'delay', ifPending: 'keep' } },
      {
        kind: 'repeat',
        name: 'n',
        repeat: { timing: { everyMs: 4, anchorMs: 5 }, catchUpMs: 6, nextAtMs: 8, lastAtMs: 7 },
      },
      { kind: 'receipt', receipt: { outcome: 'delivered', offset: 4 } },
      { kind: 'receipt', receipt: { outcome: 'duplicate', originalId: 5 } },
      { kind: 'receipt', receipt: { outcome: 'cancelled' } },
      { kind: 'receipt', receipt: { outcome: 'replaced', replacedBy: 6 } },
    ].map((entry) => ({
      ...entry,
      ...target,
      dueMs: 1,
      timestampMs: 2,
      topic: 't',
      principal: 'User:ann',
      peer: 'p',
      reason: 'r',
      value: bytes,
      headers: [],
    })),
    encode: (released: typeof entries, sample) => released.encodeEntry(sample),
    decode: entries.decodeEntry,
  },
  'compression codecs': {
    file: 'protocol/core/record/compression.ts',
    samples: ['none', 'gzip', 'snappy', 'lz4', 'zstd'].map((name) => ({ name })),
    encode: (released: typeof compression, { name }) =>
      Uint8Array.of(released.compressionNames.indexOf(name)),
    decode: ([code = -1]) => ({ name: compression.compressionNames[code] }),
  },
  'foreign-key subscriptions': {
    file: 'features/streams/core/topology/operators/foreign-key-join.ts',
    samples: ['answer', 'answer-if-found', 'leave', 'leave-and-answer'].map((instruction) => ({
      instruction,
      key: 'k',
      partition: 1,
      valueHash: 2,
    })),
    encode: (released: typeof joins, sample) =>
      released.subscriptionSerde(serde.string).serialize(sample) ?? {},
    decode: (value) => joins.subscriptionSerde(serde.string).deserialize(value),
  },
  'positions of Iceberg columns': {
    file: 'features/tables/core/schema.ts',
    samples: [
      'partition',
      'offset',
      'timestamp',
      'key',
      'headers',
      'error',
      'raw_key',
      'raw_value',
    ].map((name) => ({ name: `_kafka_${name}` })),
    encode: (released: typeof tables, { name }) =>
      Uint8Array.of(released.builtInColumns.indexOf(name)),
    decode: ([code = -1]) => ({ name: tables.builtInColumns[code] }),
  },
  'Iceberg manifests': {
    file: 'features/tables/core/table/manifest.ts',
    samples: [
      ['existing', 'added', 'deleted'].map((status) => ({
        status,
        snapshotId: 1,
        version: 2,
        file: {
          path: 'data/00002-0123456789abc-01234567.parquet',
          partitionValue: 3,
          rowCount: 4,
          sizeBytes: 5,
          columns: [
            {
              fieldId: 1,
              valueCount: 8,
              nullCount: 7,
              nanCount: 6,
              lowerBound: Uint8Array.of(0),
              upperBound: bytes,
            },
          ],
        },
      })),
    ],
    encode: (released: typeof manifests, sample) =>
      released.encodeManifest(
        { location, schema: { id: 0, fields: [] }, partitioning: 'day' },
        sample,
      ),
    decode: (value) => manifests.decodeManifest(value, 'day'),
  },
  'Iceberg manifest lists': {
    file: 'features/tables/core/table/manifest-list.ts',
    samples: [
      ['none', 'hour', 'day', 'month'].map((partitioning) => ({
        partitioning,
        path: 'metadata/00003-0123456789abc-01234567.avro',
        sizeBytes: 1,
        version: 3,
        versionMin: 2,
        snapshotId: 4,
        fileCounts: { added: 5, existing: 6, deleted: 7 },
        rowCounts: { added: 8, existing: 9, deleted: 10 },
      })),
    ],
    encode: (released: typeof manifestLists, sample) =>
      released.encodeManifestList({ location, id: 1, version: 2 }, sample),
    decode: manifestLists.decodeManifestList,
  },
  'journal entries': {
    file: 'log/storage/journal/journal-group.ts',
    samples: [
      {
        generation: 2,
        number: 6,
        acknowledged: 5,
        previousGeneration: 1,
        keptThrough: 3,
        previousCrc: 4,
        entries: [
          { kind: 'held', logId: 1, run, position: 7 },
          { kind: 'extent', logId: 2, run, position: 8, fileId: 9, segmentId: 10 },
          { kind: 'drop', logId: 3 },
          ...['truncate', 'restart', 'start'].map((kind) => ({ kind, logId: 4, offset: 11 })),
        ],
      },
    ],
    encode: (released: typeof journal, group: journal.DecodedGroup) =>
      released.encodeGroup(group, group.entries, { bodiesBytes: 0, seed: 1 }).bytes,
    decode: (value) => journal.decodeGroup(value, 0, 1),
  },
  'log rows': {
    file: 'log/storage/table/rows.ts',
    samples: [
      { flush: 'ack', role: 'current', unclean: undefined },
      { flush: 'interval', role: 'future', unclean: 'interval' },
      { flush: 'ack', role: 'leaving', unclean: 'corrupt', droppedBy: 5 },
    ].map((row) => ({ ...row, ...target, logId: 1, segmentBytes: 4096, copy: 2 })),
    encode: (released: typeof rows, sample) => released.logRow(sample),
    decode: (value, key) => rows.decodeLogRow({ key, value }),
  },
}
