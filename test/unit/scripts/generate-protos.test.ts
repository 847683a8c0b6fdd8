/** The .proto files follow the operations, and never change what they have once declared. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type CommentedOperation } from '../../../scripts/protos/commented-operations.ts'
import { updateProtos } from '../../../scripts/protos/update-protos.ts'
import {
  count,
  dictionary,
  emptyMessage,
  enumOf,
  error,
  flag,
  kafkaOnly,
  list,
  optional,
  partition,
  shape,
  text,
  trueOrAbsent,
} from '../../../src/protocol/core/api/shape.ts'
import { descriptorsIn } from '../../golden/grpc/descriptors.ts'

const root = new URL('../../..', import.meta.url).pathname
const checkedIn = join(root, 'proto/sluice/v1')

test('the checked-in .proto files are up to date: run `npm run fix`', () => {
  using out = mkdtempDisposableSync(join(tmpdir(), 'sluice-protos-'))
  execFileSync(process.execPath, [join(root, 'scripts/generate-protos.ts'), out.path])
  for (const name of readdirSync(checkedIn))
    expect(readFileSync(join(out.path, name), 'utf8'), name).toBe(
      readFileSync(join(checkedIn, name), 'utf8'),
    )
})

const logProto = `syntax = "proto3";

package sluice.v1;

import "sluice/v1/envelope.proto";

// Served by every broker.
service Log {
  // Trims a log.
  rpc Trim(TrimRequest) returns (TrimResponse);
}

// Where to trim.
enum Side {
  // The start.
  SIDE_START = 0;
}

// What to trim.
message TrimRequest {
  // An outdated comment about 99 bytes.
  uint32 byte_count = 2;
  // The side.
  Side side = 1;
  reserved 3;
}

// Done.
message TrimResponse {}
`
const side = enumOf(['start'])

function updated(
  operations: Record<string, Partial<CommentedOperation>>,
  before = logProto,
): string {
  const complete = Object.entries(operations).map(
    ([api, operation]) =>
      [
        api,
        { service: 'Log', request: emptyMessage, response: emptyMessage, ...operation },
      ] as const,
  )
  return updateProtos(new Map([['log', before]]), Object.fromEntries(complete)).get('log') ?? ''
}

/** Parses a file with protobufjs, and returns the elements of the definitions whose names start with `prefix`. */
function elementsOf(proto: string, prefix: string): readonly string[] {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'sluice-protos-'))
  const v1 = join(directory.path, 'sluice/v1')
  mkdirSync(v1, { recursive: true })
  writeFileSync(join(v1, 'log.proto'), proto)
  writeFileSync(join(v1, 'envelope.proto'), readFileSync(join(checkedIn, 'envelope.proto')))
  return descriptorsIn(directory.path).filter(
    (line) => line.startsWith(prefix) && !line.endsWith('.proto'),
  )
}

test('a known field keeps its number and type, and takes its comment from the shape', () => {
  const byteCount = { ...count, comment: 'At most `byteCount` bytes.' }
  expect(updated({ trim: { request: shape({ side, byteCount }) } })).toBe(
    logProto.replace('An outdated comment about 99 bytes.', 'At most `byte_count` bytes.'),
  )
})

test('a removed field is reserved, and its number is never used again', () => {
  const removed = updated({ trim: { request: shape({ side }) } })
  expect(removed).toContain('reserved "byte_count";')
  const proto = updated({ trim: { request: shape({ isQuick: flag, side }) } }, removed)
  expect(elementsOf(proto, 'TrimRequest')).toEqual([
    'TrimRequest 1 = Side side',
    'TrimRequest 4 = bool is_quick',
    'TrimRequest 2 = reserved',
    'TrimRequest 3 = reserved',
  ])
})

test('a new word is appended to its enum', () => {
  const proto = updated({ trim: { request: shape({ side: enumOf(['far-end', 'start']) }) } })
  expect(elementsOf(proto, 'Side')).toEqual(['Side 0 = SIDE_START', 'Side 1 = SIDE_FAR_END'])
})

test('a new operation gets its methods and messages, and a second run changes nothing', () => {
  const result = shape({ partition, error: optional(error) })
  const request = shape({
    waitMs: optional(count),
    isForced: optional(trueOrAbsent),
    labels: dictionary(text),
    isJava: kafkaOnly(flag),
    modes: list(enumOf(['fast', 'safe'])),
  })
  const response = shape({ results: list(result), worst: optional(result) })
  const operations = { 'seal-log': { stream: 'also', request, response } } as const
  const proto = updated(operations)
  expect(elementsOf(proto, 'Log rpc S')).toEqual([
    'Log rpc SealLog(SealLogRequest) returns (SealLogAnswer)',
    'Log rpc StreamSealLog(stream SealLogCall) returns (stream StreamSealLogAnswer)',
  ])
  expect(elementsOf(proto, 'SealLogRe')).toEqual([
    'SealLogRequest 1 = optional int64 wait_ms',
    'SealLogRequest 2 = bool is_forced',
    'SealLogRequest 3 = map(string) string labels',
    'SealLogRequest 4 = repeated string modes',
    'SealLogResponse 1 = repeated SealLogResponseResults results',
    'SealLogResponse 2 = SealLogResponseResults worst',
    'SealLogResponseResults 1 = int32 partition',
    'SealLogResponseResults 2 = Refusal error',
  ])
  expect(proto).toContain('// The modes. Values: fast, safe.')
  expect(updated(operations, proto)).toBe(proto)
})

test.each(['Answer', 'Call', 'StreamAnswer'])(
  'a new %s wrapper has the numbers of the existing ones',
  (wrapper) => {
    const name =
      wrapper === 'StreamAnswer' ? 'StreamEndTransactionAnswer ' : `EndTransaction${wrapper} `
    const fields = (lines: readonly string[]): readonly string[] =>
      lines
        .filter((line) => line.startsWith(name) && line.includes(' = '))
        .map((line) => line.replace(/oneof\(\w+\)/, 'oneof'))
    const generated = fields(elementsOf(updated({ 'end-transaction': { stream: 'also' } }), name))
    expect(generated).not.toEqual([])
    expect(generated).toEqual(fields(descriptorsIn(join(root, 'proto'))))
  },
)
