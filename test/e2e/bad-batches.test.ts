/**
 * Sends invalid record batches to a real node, bypassing the SDK, which would never build them. Each is rejected with a
 * specific error code and a message that says which batch is invalid, why, and how to fix it. Nothing of an invalid
 * batch is stored, but valid batches in the same request are.
 */
// @module-tag release
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { concatBytes, utf8 } from '../../src/base/bytes.ts'
import { crc32c } from '../../src/base/crc32c.ts'
import { setInt32 } from '../../src/base/big-endian.ts'
import { epoch, offset, partitionIndex } from '../../src/base/id.ts'
import { type PartitionProduced } from '../../src/protocol/core/api/produce.ts'
import * as header from '../../src/protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../src/protocol/core/record/batch-writer.ts'
import { type CompressionName } from '../../src/protocol/core/record/compression.ts'
import { nativeCompressor } from '../../src/host/compression/codecs.ts'
import { GrpcTransport } from '../../src/protocol/grpc/client/transport.ts'
import { systemClock } from '../../src/host/system/system-clock.ts'
import { type Channel } from '../../src/ports/transport.ts'
import { waitForTopic } from '../processes/wait-for-metadata.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'

let running: TemporaryCluster
let channel: Channel
const compressor = nativeCompressor()

beforeAll(async () => {
  running = await startTemporaryCluster({ nodeCount: 1 })
  const [host = '', port = ''] = running.bootstrap.split(':')
  const hello = { protocolMin: 1, protocolMax: 1, clientId: 'bad', features: [] }
  const transport = new GrpcTransport({ clock: systemClock(), telemetry: { log: () => undefined } })
  channel = transport.connect({ host, port: Number(port), hello, role: 'client' })
}, 100_000)

afterAll(async () => {
  await channel.close()
  await running[Symbol.asyncDispose]()
})

async function cli(...args: readonly string[]): Promise<string> {
  const result = await sluice([...args, '--bootstrap', running.bootstrap])
  expect(result).toMatchObject({ status: 0 })
  return result.stdout
}

function batchOf(values: readonly string[], timestampMs = Date.now()): Uint8Array {
  const records = values.map((value) => ({ value: utf8(value), timestampMs }))
  return encodeBatch({ records, baseOffset: offset(0), leaderEpoch: epoch(0) })
}

/** Replaces the records of a batch with these uncompressed bytes, and recomputes the CRC. */
function withRecords(batch: Uint8Array, records: Uint8Array): Uint8Array {
  return header.withCompressedRecords(batch, 0, { codec: 'none', records })
}

/** Overwrites header bytes of a batch, and recomputes the CRC. */
function withBytes(batch: Uint8Array, at: number, bytes: readonly number[]): Uint8Array {
  const changed = batch.slice()
  changed.set(bytes, at)
  setInt32(changed, 17, crc32c(changed.subarray(header.crcFrom)))
  return changed
}

/** Returns the batch compressed with each codec. */
async function bombsOf(batch: Uint8Array): Promise<readonly Uint8Array[]> {
  const codecs = ['gzip', 'snappy', 'lz4', 'zstd'] as const
  return Promise.all(codecs.map(async (codec) => compressedWith(codec, batch)))
}

async function compressedWith(codec: CompressionName, batch: Uint8Array): Promise<Uint8Array> {
  const records = await compressor.compress(codec, batch.subarray(header.batchHeaderBytes))
  return header.withCompressedRecords(batch, 0, { codec, records })
}

/** Creates a topic with one partition, and produces all entries to it in one request. */
async function send(
  topic: string,
  config: readonly string[],
  entries: readonly Uint8Array[],
): Promise<readonly PartitionProduced[]> {
  const configs = config.flatMap((each) => ['--config', each])
  await cli('topic', 'create', topic, '--partitions', '1', ...configs)
  await using client = new Client({ bootstrap: running.bootstrap })
  await waitForTopic(client, topic)
  const found = await channel.request('metadata', { topics: [topic] }, { timeoutMs: 10_000 })
  const topicId = found.ok ? found.value.topics[0]?.id : undefined
  if (topicId === undefined) throw new Error(`no topic ${topic}`)
  const partitions = entries.map((records) => ({
    topicId,
    partition: partitionIndex(0),
    records,
  }))
  const request = { acks: 'all', partitions } as const
  const outcome = await channel.request('produce', request, { timeoutMs: 30_000 })
  return outcome.ok ? outcome.value.partitions : []
}

function expectMessages(topic: string, results: readonly PartitionProduced[]): void {
  const pattern = new RegExp(`^${topic}-0: batch \\d+ \\(at byte \\d+\\) .+[:;] .+`)
  for (const { error } of results) if (error) expect(error.message).toMatch(pattern)
}

test('batches with a bad CRC, count, offset, codec or attribute are rejected individually, and the rest are stored', async () => {
  const valid = batchOf(['sound'])
  const two = batchOf(['one', 'two'])
  const wrongCrc = valid.slice()
  wrongCrc[wrongCrc.length - 2] = 0x7f
  const results = await send('headers', ['max.message.bytes=2000'], [
    batchOf(['before']),
    wrongCrc,
    withBytes(two, 57, [0, 0, 0, 1]), // one record that spans two offsets
    withBytes(two, 57, [0, 0, 0, 9]), // nine records in two offsets
    withBytes(two, 23, [0, 0, 0, 7]), // offsets that would overlap the next batch
    withBytes(valid, 22, [5]), // codec 5
    withBytes(valid, 22, [32]), // a control batch
    withBytes(valid, 27, [0x7f]), // a timestamp beyond the safe integer range
    batchOf(['tomorrow'], Date.now() + 86_400_000),
    batchOf(['x'.repeat(3000)]),
    concatBytes([valid, valid.subarray(0, 40)]),
    utf8('GET / HTTP/1.1\r\nHost: somebody.example\r\nAccept: */*\r\n\r\nnot a batch'),
    batchOf(['after']),
  ]) // prettier-ignore
  expect(results.map(({ error }) => error?.code)).toEqual([
    undefined,
    'CORRUPT_MESSAGE',
    'INVALID_RECORD',
    'CORRUPT_MESSAGE',
    'INVALID_RECORD',
    'UNSUPPORTED_COMPRESSION_TYPE',
    'INVALID_RECORD',
    'INVALID_TIMESTAMP',
    'INVALID_TIMESTAMP',
    'MESSAGE_TOO_LARGE',
    'CORRUPT_MESSAGE',
    'CORRUPT_MESSAGE',
    undefined,
  ])
  expectMessages('headers', results)
  expect(await cli('consume', 'headers')).toBe('before\nafter\n')
})

test('decompression bombs of every codec are rejected, whether or not the topic recompresses batches', async () => {
  const bombs = await bombsOf(batchOf(['x'.repeat(140_000_000)])) // beyond the decompression limit
  const large = await compressedWith('gzip', batchOf(['y'.repeat(120_000_000)]))
  const after = batchOf(['after'])
  const rejected = bombs.map(() => 'MESSAGE_TOO_LARGE')

  const recompressing = ['compression.type=none', 'max.message.bytes=10000000']
  const results = await send('bombs', recompressing, [...bombs, large, after])
  expect(results.map(({ error }) => error?.code)).toEqual([...rejected, rejected[0], undefined])
  expectMessages('bombs', results)
  expect(await cli('consume', 'bombs')).toBe('after\n')

  const kept = await send('kept', ['max.message.bytes=10000000'], [...bombs, large, after])
  expect(kept.map(({ error }) => error?.code)).toEqual([...rejected, undefined, undefined])
  expectMessages('kept', kept)
  const lengths = (await cli('consume', 'kept')).split('\n').map(({ length }) => length)
  expect(lengths).toEqual([120_000_000, 5, 0])
})

test('malformed records are rejected when the topic recompresses batches', async () => {
  const two = batchOf(['one', 'two'])
  const records = two.slice(header.batchHeaderBytes)
  const overlapping = records.slice()
  overlapping.copyWithin(records.length / 2, 0, records.length / 2)
  const results = await send('records', ['compression.type=zstd'], [
    withRecords(two, overlapping),
    withRecords(two, records.subarray(0, records.length / 2)),
    withRecords(two, utf8('no records at all')),
    header.withCompressedRecords(two, 0, { codec: 'lz4', records: utf8('not lz4') }),
    two,
  ]) // prettier-ignore
  expect(results.map(({ error }) => error?.code)).toEqual([
    'INVALID_RECORD',
    'INVALID_RECORD',
    'INVALID_RECORD',
    'CORRUPT_MESSAGE',
    undefined,
  ])
  expectMessages('records', results)
  expect(await cli('consume', 'records')).toBe('one\ntwo\n')
})

test('every record that the tests above stored has a row in its table, and one of 120 MB is invalid', async () => {
  await using client = new Client({ bootstrap: running.bootstrap, requestTimeoutMs: 90_000 })
  const counts: Record<string, unknown> = {}
  for (const { name } of await client.admin.listTopics()) {
    await client.admin.alterConfig({ type: 'topic', name }, { 'sluice.iceberg.mode': 'string' })
    await client.admin.tables.flush(name, { timeoutMs: 90_000 })
    const { contents } = await client.admin.tables.describe(name)
    counts[name] = [contents?.rowCount, contents?.invalidRowCount]
  }
  expect(counts).toEqual({ headers: [2, 0], bombs: [1, 0], kept: [2, 1], records: [2, 0] })
}, 120_000)

test('a record with a timestamp that is too old is detected anywhere in its batch', async () => {
  const nowMs = Date.now()
  const batch = (...timesMs: readonly number[]): Uint8Array => {
    const records = timesMs.map((timestampMs) => ({
      value: utf8(String(timestampMs)),
      timestampMs,
    }))
    return encodeBatch({ records, baseOffset: offset(0), leaderEpoch: epoch(0) })
  }
  const results = await send('recent', ['message.timestamp.before.max.ms=3600000'], [
    batch(nowMs, nowMs - 7_200_000, nowMs),
    await compressedWith('zstd', batch(nowMs, nowMs - 7_200_000, nowMs)),
    batch(nowMs, nowMs - 1000, nowMs),
  ]) // prettier-ignore
  const codes = results.map(({ error }) => error?.code)
  expect(codes).toEqual(['INVALID_TIMESTAMP', 'INVALID_TIMESTAMP', undefined])
  expectMessages('recent', results)
})
