/** A busy connection uses up 32 bits of correlation IDs within weeks. The simulator has no frames, so they are tested here. */
import { expect, test } from 'vitest'
import { reject } from '../../../src/protocol/core/api/error-code.ts'
import { readRequestHeader, writeResponseHeader } from '../../../src/protocol/kafka/core/header.ts'
import { WireReader } from '../../../src/protocol/kafka/core/reader.ts'
import { WireWriter } from '../../../src/protocol/kafka/core/writer.ts'
import {
  readCallFrame,
  readResponseFrame,
  requestFrame,
  responseFrame,
} from '../../../src/protocol/grpc/codec/frame.ts'
import { type WireMessage } from '../../../src/protocol/grpc/codec/wire-message.ts'
import { mappings } from '../../../src/protocol/grpc/mapping/table.ts'

test.each([2 ** 31 - 1, 2 ** 31, 2 ** 32, 2 ** 32 + 1, Number.MAX_SAFE_INTEGER])(
  'gRPC frames carry the correlation ID %d',
  (correlationId) => {
    const mapping = mappings.produce
    const request = { acks: 'all', partitions: [] } as const
    const call = bytesOf(requestFrame(mapping, { correlationId, timeoutMs: 1, request }))
    expect(readCallFrame(mapping.file, call).correlationId).toBe(correlationId)
    for (const outcome of [
      { ok: true, value: { partitions: [] } } as const,
      reject('NOT_READY', ''),
    ]) {
      const response = bytesOf(responseFrame(mapping, correlationId, outcome))
      expect(readResponseFrame(mapping, response).correlationId).toBe(correlationId)
    }
  },
)

test.each(['7fffffff', '80000000', 'ffffffff', '00000000'])(
  'a Kafka response echoes the correlation ID %s of a client whose counter wraps',
  (hex) => {
    const request = new WireReader(Buffer.from(`00030000${hex}ffff`, 'hex'))
    const response = new WireWriter()
    writeResponseHeader(response, readRequestHeader(request, () => false).correlationId, false)
    expect(Buffer.concat(response.finish()).toString('hex')).toBe(hex)
  },
)

function bytesOf(message: WireMessage): Buffer {
  const bytes = Buffer.alloc(message.length)
  message.copy(bytes, 0)
  return bytes
}
