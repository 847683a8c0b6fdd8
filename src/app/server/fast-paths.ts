/** Logs at startup which of the optional fast paths a node uses. Each has a slower fallback. */
import { type Settings } from '../../config/settings.ts'
import { usesFastPath } from '../../protocol/grpc/fast-path/grpc-version.ts'
import { hasDirectIo } from '../../host/system/files/direct-io.ts'
import { isTestedNode, testedNodeMajor } from '../../host/system/node-version.ts'
import { type Telemetry } from '../../ports/telemetry.ts'

export function logFastPaths(settings: Settings, telemetry: Telemetry): void {
  const installed = process.versions.node
  telemetry.log('info', 'fast-paths-selected', {
    nodejs: installed,
    sockets: isTestedNode,
    grpc: usesFastPath,
    v8Flags: isTestedNode,
    directIo: hasDirectIo && settings['log.direct.io.enable'],
  })
  if (!isTestedNode)
    telemetry.log('warn', 'nodejs-version-untested', { installed, tested: testedNodeMajor })
}
