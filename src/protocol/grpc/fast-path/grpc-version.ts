/**
 * Checks that the installed grpc-js is the version with which the fast path was verified. The fast path depends on when
 * grpc-js reads, writes and pauses a stream. With any other version grpc-js carries all messages, which costs
 * throughput.
 */
import manifest from '@grpc/grpc-js/package.json' with { type: 'json' }
import type { Telemetry } from '../../../ports/telemetry.ts'
import { isTestedNode } from '../../../host/system/node-version.ts'

/** Before you change this version, review this directory and run its tests. */
const testedVersion = '1.14.7'

export const usesFastPath: boolean = isTestedNode && manifest.version === testedVersion

let hasWarned = false

/** Warns once per process if the fast path is off because of the `installed` version. */
export function warnOfUntestedGrpc(telemetry: Telemetry, installed = manifest.version): void {
  if (hasWarned || installed === testedVersion) return
  hasWarned = true
  const reason =
    `@grpc/grpc-js ${installed} is installed, but Sluice's fast path for messages is tested only with ${testedVersion} and is turned off. ` +
    `Requests and responses use more CPU and memory. To turn it on, install @grpc/grpc-js ${testedVersion}.`
  telemetry.log('warn', 'grpc-version-untested', { installed, tested: testedVersion, reason })
}
