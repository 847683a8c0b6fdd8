/** Inspects a log directory before recovery, to count which crash points of the crash matrix occurred. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { systemFileStore } from '../../src/host/system/files/system-file-store.ts'
import { type KeyValueEntry, type KeyValueStore } from '../../src/ports/key-value-store.ts'
import { type OpenDirectoryOptions } from '../../src/log/storage/directory-options.ts'
import { readMarker } from '../../src/log/storage/directory/marker.ts'
import { crashPointsOf, type CrashedDirectory } from '../sim/scenarios/storage/crash-points.ts'

/** Wraps the options so that the directory is inspected as soon as its table is open, before recovery changes it. */
export function withCrashInspection(
  options: OpenDirectoryOptions,
  onCrashPoint: (point: string) => void,
): OpenDirectoryOptions {
  const { ports, path } = options
  const open: typeof ports.stores.open = async (storePath, openOptions) => {
    const store = await ports.stores.open(storePath, openOptions)
    for (const point of crashPointsOf(await readCrashedDirectory(path, store))) onCrashPoint(point)
    return store
  }
  return { ...options, ports: { ...ports, stores: { open } } }
}

async function readCrashedDirectory(path: string, store: KeyValueStore): Promise<CrashedDirectory> {
  const { directoryId } = await readMarker(systemFileStore(), path)
  const segments = [...filesIn(join(path, 'segments'))]
  return {
    directoryId,
    rows: await allRows(store),
    journals: filesIn(join(path, 'journal')),
    segments: new Map(segments.map(([name, bytes]) => [Number.parseInt(name, 16), bytes])),
  }
}

async function allRows(store: KeyValueStore): Promise<readonly KeyValueEntry[]> {
  return store.scan({ from: Uint8Array.of(0), to: Uint8Array.of(255) }, 1_000_000)
}

function filesIn(directory: string): ReadonlyMap<string, Uint8Array> {
  return new Map(readdirSync(directory).map((name) => [name, readFileSync(join(directory, name))]))
}
