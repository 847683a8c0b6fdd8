/**
 * Checks that the installed grpc-js is the version whose buffer handling was verified. `read-buffers.ts` and
 * `response-buffers.ts` free buffers early, and `frame-pool.ts` reuses them. That is safe only if grpc-js copies and
 * releases buffers exactly when this version does. With any other version these optimizations are off, which costs
 * throughput.
 */
import manifest from '@grpc/grpc-js/package.json' with { type: 'json' }
import type { Telemetry } from '../../../engine/ports/telemetry.ts'

/** Before you change this version, review the three files above and run their tests. */
const testedVersion = '1.14.7'

export const isTestedGrpc: boolean = manifest.version === testedVersion

let hasWarned = false

/** Warns once per process if the optimizations are off because of the `installed` version. */
export function warnOfUntestedGrpc(telemetry: Telemetry, installed = manifest.version): void {
  if (hasWarned || installed === testedVersion) return
  hasWarned = true
  const reason =
    `@grpc/grpc-js ${installed} is installed, but Sluice's buffer reuse is tested only with ${testedVersion} and is turned off. ` +
    `Large requests and responses use more CPU and memory. To turn it on, install @grpc/grpc-js ${testedVersion}.`
  telemetry.log('warn', 'grpc-version-untested', { installed, tested: testedVersion, reason })
}
