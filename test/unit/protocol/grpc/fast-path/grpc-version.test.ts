/** The warning about a grpc-js version with which the fast path is off. */
import { expect, test } from 'vitest'
import { warnOfUntestedGrpc } from '../../../../../src/protocol/grpc/fast-path/grpc-version.ts'

test('the pinned grpc-js version is the tested one, and another version is logged once', () => {
  const logged: unknown[] = []
  const telemetry = { log: (...entry: unknown[]) => void logged.push(entry) }
  warnOfUntestedGrpc(telemetry)
  expect(logged).toEqual([])
  warnOfUntestedGrpc(telemetry, '1.99.0')
  warnOfUntestedGrpc(telemetry, '1.99.0')
  expect(logged).toMatchObject([['warn', 'grpc-version-untested', { installed: '1.99.0' }]])
})
