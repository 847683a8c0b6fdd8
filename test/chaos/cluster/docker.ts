/** Provides a running Docker engine with an image built from this checkout. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { until } from '../until.ts'
import { type Janitor, startJanitor } from './janitor.ts'

const run = promisify(execFile)
const buildImage = fileURLToPath(new URL('../../../scripts/build-image', import.meta.url))
const startMsMax = 60_000
const daemon = ['/usr/sbin/dockerd', '/usr/bin/dockerd'].find((path) => existsSync(path))

export interface Docker {
  /** The ID of the built image. The image's tag is not safe to use, because another checkout may have moved it. */
  readonly image: string
  /** Stops the engine if `openDocker` started it, even if this process is killed. */
  readonly janitor: Janitor
}

/** Finds or starts a Docker engine and builds the image. If there is no engine, resolves with the reason. */
export async function openDocker(): Promise<Docker | string> {
  const janitor = startJanitor()
  if (!(await isEngineRunning())) {
    const problem = await start(janitor)
    if (problem !== undefined) {
      await janitor.close()
      return problem
    }
  }
  const { stdout } = await run(buildImage, { maxBuffer: 1 << 24 })
  return { image: stdout.trim(), janitor }
}

async function start(janitor: Janitor): Promise<string | undefined> {
  if (daemon === undefined || process.getuid?.() !== 0)
    return 'no Docker engine is running, and none can be started'
  await janitor.watch({ type: 'program', path: daemon })
  try {
    await until('the Docker engine responds', startMsMax, async () =>
      (await isEngineRunning()) ? true : undefined,
    )
    return undefined
  } catch (cause) {
    return `${daemon} did not start: ${cause instanceof Error ? cause.message : String(cause)}`
  }
}

async function isEngineRunning(): Promise<boolean> {
  return run('docker', ['info']).then(
    () => true,
    () => false,
  )
}
