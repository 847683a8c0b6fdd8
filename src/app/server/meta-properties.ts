/**
 * Writes Kafka's `meta.properties` into a controller's metadata directory, where `kafka-metadata-quorum add-controller`
 * looks for the directory ID. Sluice never reads the file. It is derived from `sluice.properties` at every start, so it
 * needs no sync, and a failure to write it does not stop the node.
 */
import { readFile, writeFile } from 'node:fs/promises'
import { type Settings } from '../../config/settings.ts'
import { pathsOf } from '../../node/directories.ts'
import { type Ports } from '../../ports/ports.ts'
import { readMarker } from '../../log/storage/directory/marker.ts'

/** Call only while the node holds the lock of its metadata directory. */
export async function writeMetaProperties(
  { files, telemetry }: Pick<Ports, 'files' | 'telemetry'>,
  settings: Settings,
): Promise<void> {
  if (!settings['process.roles'].includes('controller')) return
  const directory = pathsOf(settings).metadata
  const path = `${directory}/meta.properties`
  try {
    const { clusterId, nodeId, directoryId } = await readMarker(files, directory)
    const text = `# For Kafka's tools. Sluice does not read this file.
version=1
cluster.id=${clusterId}
node.id=${nodeId}
directory.id=${directoryId}
`
    if ((await readFile(path, 'utf8').catch(() => '')) !== text)
      await writeFile(path, text, { mode: 0o600 })
  } catch (cause) {
    telemetry.log('warn', 'meta-properties-not-written', { path, why: String(cause) })
  }
}
