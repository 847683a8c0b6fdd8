/** Builds `sluice-client` and installs it into empty projects, as its users do. */
import { execFile } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'

const root = new URL('../..', import.meta.url).pathname
const env = { ...process.env, PATH: `${dirname(process.execPath)}:${process.env['PATH'] ?? ''}` }

/** Returns the program's output, and rejects if it fails. */
export async function runIn(
  cwd: string,
  command: string,
  args: readonly string[],
  variables: Readonly<Record<string, string | undefined>> = {},
): Promise<string> {
  const { stdout } = await promisify(execFile)(command, args, {
    cwd,
    env: { ...env, ...variables },
  })
  return stdout
}

/** Writes the tarball into `directory`, and returns its path. */
export async function packClient(directory: string): Promise<string> {
  return (await runIn(root, process.execPath, ['scripts/entry/pack-client.js', directory])).trim()
}

/** Creates a project, installs `packages` with npm, and returns the project's path. */
export async function createProject(path: string, packages: readonly string[]): Promise<string> {
  mkdirSync(path)
  writeFileSync(join(path, 'package.json'), '{ "private": true }')
  if (packages.length > 0)
    await runIn(path, 'npm', [
      'install',
      '--prefer-offline',
      '--no-audit',
      '--no-fund',
      ...packages,
    ])
  return path
}
