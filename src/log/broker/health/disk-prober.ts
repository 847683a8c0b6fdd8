/** Writes to each of the node's directories on request, so that an idle disk can be compared too, and finds a full one. */
import { type HealthReport } from '../../../protocol/core/api/demotion.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type Ports } from '../../../ports/ports.ts'
import { type Lifecycle } from '../../../runtime/lifecycle.ts'
import { CheckpointFile } from '../../storage/checkpoint-file.ts'
import { type LogDirectory } from '../../storage/log-directory.ts'

export type ProbedDirectory = Pick<LogDirectory, 'path' | 'state'>

interface Probe {
  readonly directory: ProbedDirectory
  readonly file: CheckpointFile<number>
  isRunning: boolean
  freeBytes: number
}

export class DiskProber {
  readonly #ports: Ports
  readonly #probes: readonly Probe[]

  constructor(ports: Ports, directories: readonly ProbedDirectory[]) {
    this.#ports = ports
    this.#probes = directories.map((directory) => ({
      directory,
      file: new CheckpointFile(ports, `${directory.path}/disk-probe`),
      isRunning: false,
      freeBytes: 0,
    }))
  }

  /** Starts a probe of each directory that has none in flight. `DirectoryIo` measures it like any other write. */
  probe(background: Lifecycle): void {
    for (const probe of this.#probes)
      if (!probe.isRunning) background.spawn('probe-disk', async () => this.#run(probe))
  }

  fullDirectory(): HealthReport['fullDirectory'] {
    const full = this.#probes.find(({ directory }) => isFull(directory))
    return full && { directory: full.directory.path, freeBytes: full.freeBytes }
  }

  async #run(probe: Probe): Promise<void> {
    const { directory, file } = probe
    probe.isRunning = true
    try {
      if (isFull(directory))
        probe.freeBytes = (await this.#ports.files.space(directory.path)).freeBytes
      else if (directory.state() === 'online')
        await file.save(Math.round(this.#ports.clock.nowMs()))
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
    }
    probe.isRunning = false
  }
}

function isFull(directory: ProbedDirectory): boolean {
  return directory.state() === 'low' || directory.state() === 'full'
}
