/** Tests recompression for `compression.type`: the stored codec, append order and errors. */
import { expect, test } from 'vitest'
import { concatBytes, utf8 } from '../../../../src/base/bytes.ts'
import { epoch, offset, partitionIndex, type TopicId } from '../../../../src/base/id.ts'
import { type PartitionFetched } from '../../../../src/protocol/core/api/fetch.ts'
import { type PartitionProduced } from '../../../../src/protocol/core/api/produce.ts'
import * as header from '../../../../src/protocol/core/record/batch-header.ts'
import { readRecords } from '../../../../src/protocol/core/record/batch-reader.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import { type CompressionName } from '../../../../src/protocol/core/record/compression.ts'
import { verifyBatch } from '../../../../src/protocol/core/record/verify-batch.ts'
import { StorageFault } from '../../../../src/ports/fault.ts'
import { LogValidator } from '../../../../src/log/partitions/log-validator.ts'
import { writePolicyOf } from '../../../../src/log/partitions/write-policy.ts'
import { SteadyTime } from '../../../../src/runtime/steady-time.ts'
import { present } from '../../../../src/base/assert.ts'
import { simCompressor } from '../../../../src/testkit/sim/runtime/sim-compressor.ts'
import { batchOf, type BrokerFixture, offsetsOf, withBrokers } from './broker-fixture.ts'

const compressor = simCompressor()

async function compressedWith(codec: CompressionName, plain: Uint8Array): Promise<Uint8Array> {
  const records = await compressor.compress(codec, plain.subarray(header.batchHeaderBytes))
  return header.withCompressedRecords(plain, 0, { codec, records })
}

function codecsOf(fetched: PartitionFetched | undefined): readonly CompressionName[] {
  const codecs: CompressionName[] = []
  for (const slice of fetched?.records ?? [])
    header.forEachBatch(slice, (at) => codecs.push(header.compression(slice, at)))
  return codecs
}

async function send(
  fixture: BrokerFixture,
  topicId: TopicId,
  entries: readonly Uint8Array[],
): Promise<readonly PartitionProduced[]> {
  const partition = partitionIndex(0)
  const partitions = entries.map((records) => ({ topicId, partition, records }))
  const outcome = await fixture.request(1, 'produce', { acks: 'all', partitions })
  return outcome.ok ? outcome.value.partitions : []
}

test('a batch is recompressed to the topic’s codec, keeping its records and offsets', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1], { 'compression.type': 'lz4' })
    const plain = encodeBatch({
      records: [3, 9, 4].map((timestampMs) => ({
        key: utf8('k'),
        value: utf8('x'.repeat(100)),
        timestampMs,
        headers: [{ name: 'h', value: undefined }],
      })),
      baseOffset: offset(0),
      leaderEpoch: epoch(0),
    })
    const gzip = await compressedWith('gzip', plain)
    const lz4 = await compressedWith('lz4', plain)
    const results = await send(fixture, id, [plain, concatBytes([gzip, lz4, plain]), lz4])
    expect(results.map(({ baseOffset }) => baseOffset)).toEqual([0, 3, 12])
    const fetched = await fixture.fetch(1, id)
    expect(codecsOf(fetched)).toEqual(['lz4', 'lz4', 'lz4', 'lz4', 'lz4'])
    expect(offsetsOf(fetched)).toEqual([0, 3, 6, 9, 12])
    for (const slice of fetched?.records ?? []) {
      header.forEachBatch(slice, (at, length) => {
        expect(verifyBatch(slice, at)).toBeUndefined()
        const stored = slice.slice(at, at + length)
        header.stampBatch(stored, 0, { baseOffset: offset(0), leaderEpoch: epoch(0) })
        expect(stored).toEqual(
          header.withCompressedRecords(lz4, 0, { codec: 'lz4', records: lz4.subarray(61) }),
        )
      })
    }
  })
})

test.each(['none', 'uncompressed'])(
  'compression.type=%s decompresses, and producer keeps the original codec',
  async (type) => {
    await withBrokers(1, async (fixture) => {
      const none = await fixture.topic('none', [1], { 'compression.type': type })
      const kept = await fixture.topic('kept', [1])
      const plain = batchOf(['a', 'b'])
      const zstd = await compressedWith('zstd', plain)
      await send(fixture, none, [zstd])
      await send(fixture, kept, [zstd])
      expect(codecsOf(await fixture.fetch(1, kept))).toEqual(['zstd'])
      const [slice] = (await fixture.fetch(1, none))?.records ?? []
      expect(slice && readRecords(slice, 0).map((record) => record.value())).toEqual([
        utf8('a'),
        utf8('b'),
      ])
    })
  },
)

test('a partition keeps its order when only some batches need recompression', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1], { 'compression.type': 'snappy' })
    const plain = batchOf(['x'])
    const snappy = await compressedWith('snappy', batchOf(['a', 'b']))
    const sent = Array.from({ length: 20 }, async (_, index) =>
      send(fixture, id, [index % 3 === 0 ? plain : snappy]),
    )
    const offsets = (await Promise.all(sent)).map(([response]) => response?.baseOffset)
    expect(offsets).toEqual([...offsets].sort((left, right) => (left ?? 0) - (right ?? 0)))
    expect(codecsOf(await fixture.fetch(1, id))).toEqual(sent.map(() => 'snappy'))
  })
})

test('a batch that fails recompression does not affect the other entries of its request', async () => {
  await withBrokers(1, async (fixture) => {
    const options = { 'compression.type': 'gzip', 'max.message.bytes': '2000' }
    const id = await fixture.topic('t', [1], options)
    const valid = batchOf(['a'])
    const bomb = await compressedWith('zstd', batchOf(['x'.repeat(50_000)]))
    const nonsense = header.withCompressedRecords(valid, 0, {
      codec: 'lz4',
      records: utf8('nonsense'),
    })
    const overlapping = batchOf(['a', 'b'])
    const recordBytes = (overlapping.length - header.batchHeaderBytes) / 2
    const records = overlapping.slice(header.batchHeaderBytes)
    records.copyWithin(recordBytes, 0, recordBytes)
    const noise = Uint8Array.from({ length: 1920 }, (_, index) => (index * 7919) % 251)
    const grows = encodeBatch({
      records: [{ value: noise, timestampMs: 1 }],
      baseOffset: offset(0),
      leaderEpoch: epoch(0),
    })
    expect(grows.length).toBeLessThan(2000)
    const results = await send(fixture, id, [
      valid,
      concatBytes([valid, bomb]),
      nonsense,
      header.withCompressedRecords(overlapping, 0, { codec: 'none', records }),
      grows,
      valid,
    ])
    expect(results.map(({ error }) => error?.code)).toEqual([
      undefined,
      'MESSAGE_TOO_LARGE',
      'CORRUPT_MESSAGE',
      'INVALID_RECORD',
      'MESSAGE_TOO_LARGE',
      undefined,
    ])
    expect(results[1]?.error?.message).toMatch(
      /^t-0: batch 2 \(at byte \d+\) decompresses to more than the limit of 16000 bytes: send smaller/,
    )
    for (const { error } of results)
      if (error) expect(error.message).toMatch(/^t-0: batch \d \(at byte \d+\) .+[:;] .+/)
  })
})

test('a retry that arrives while the original is being recompressed is not appended again', async () => {
  await withBrokers(1, async (fixture) => {
    const id = await fixture.topic('t', [1], { 'compression.type': 'gzip' })
    const batch = batchOf(['once'])
    const producer = { id: 7, epoch: 0, baseSequence: 0 }
    const length = batch.length
    const info = { batchBytes: length, lastOffsetDelta: 0, recordCount: 1, producer }
    header.writeBatchHeader(batch, 0, { ...info, baseTimestampMs: 1, maxTimestampMs: 1 })
    const results = await send(fixture, id, [batch, batch.slice(), batch.slice()])
    expect(results.map(({ baseOffset, error }) => error?.code ?? baseOffset)).toEqual([0, 0, 0])
    expect(fixture.replica(1, 't')?.log.endOffset()).toBe(1)
  })
})

test('a failed or expired entry is skipped, and the entries behind it are appended', async () => {
  await withBrokers(1, async (fixture) => {
    await fixture.topic('t', [1], { 'compression.type': 'gzip' })
    const config = present(fixture.replica(1, 't'), 'the partition').config()
    const { clock } = fixture.cluster.clientPorts()
    let callCount = 0
    const compress: typeof compressor.compress = async (codec, plain) => {
      callCount += 1
      if (callCount === 1) throw new StorageFault('io', 'no memory')
      return compressor.compress(codec, plain)
    }
    const validator = new LogValidator({
      clock,
      time: new SteadyTime(clock),
      compressor: { ...compressor, compress },
    })
    const policy = writePolicyOf(config, {}, offset(0))
    const appended: string[] = []
    const run = async (name: string, deadlineAtMs: number): Promise<unknown> =>
      validator.enqueue(
        { key: 't-0', records: batchOf([name]), policy: () => policy, deadlineAtMs },
        () => appended.push(name),
      )
    const ends = await Promise.allSettled([
      run('fails', Infinity),
      run('late', clock.nowMs()),
      run('next', Infinity),
    ])
    expect(ends.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled'])
    expect([appended, callCount]).toEqual([['next'], 2])
    const gzip = await compressedWith('gzip', batchOf(['a']))
    const shallow = { ...policy, isValidationFull: false }
    expect(validator.validateNow('t-0', gzip, shallow)).toMatchObject({ bytes: gzip })
  })
})
