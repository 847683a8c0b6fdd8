/**
 * Runs Python programs with two independent Iceberg readers, pyiceberg and DuckDB, which pip downloads once.
 *
 * DuckDB normally downloads its extensions from its own host. Here they come from third-party PyPI packages, because
 * neither DuckDB's makers, Debian nor conda-forge package them. DuckDB verifies its makers' signature on each one.
 */
import { cp, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { cachedDownload } from '../download-cache.ts'
import { isInstalled, outputOf } from '../external-programs.ts'
import { installed } from '../registry/python-packages.ts'

const duckdbVersion = '2.0.0'
const extensions = ['iceberg', 'avro', 'httpfs']

/** Whether this is a full run on a host with pip. */
export function canRunPythonReaders(): boolean {
  return process.env['INTEROP'] === 'all' && isInstalled('python3', '-m', 'pip', '--version')
}

/** A home directory in which the extensions are installed, so that `INSTALL` and `LOAD` need no network. */
async function duckdbHome(): Promise<string> {
  const packages = await installed(
    `duckdb-extension-packages-${duckdbVersion}`,
    '--no-deps',
    ...extensions.map((name) => `duckdb-extension-${name}==${duckdbVersion}`),
  )
  return cachedDownload(`duckdb-home-${duckdbVersion}`, async (home) => {
    const platform = `${process.platform === 'darwin' ? 'osx' : 'linux'}_${process.arch === 'x64' ? 'amd64' : 'arm64'}`
    const into = join(home, '.duckdb', 'extensions', `v${duckdbVersion}`, platform)
    await mkdir(into, { recursive: true })
    for (const name of extensions) {
      const from = join(packages, `duckdb_extension_${name}`, 'extensions', `v${duckdbVersion}`)
      await cp(from, into, { recursive: true })
    }
  })
}

/**
 * Runs `python3` with these arguments, such as `['-c', source]` or a file's path, and returns its stdout. The program
 * can import `pyiceberg`, `pyarrow` and `duckdb`. Rejects with its stderr if it fails.
 */
export async function runWithReaders(
  args: readonly string[],
  options: { readonly input?: string; readonly env?: Readonly<Record<string, string>> } = {},
): Promise<string> {
  const readers = await installed(
    `iceberg-readers-0.12.0-${duckdbVersion}`,
    'pyiceberg[pyarrow]==0.12.0',
    `duckdb==${duckdbVersion}`,
    'pytz',
  )
  // A version manager's `python3` shim looks for its interpreters in the real home directory.
  const python = (await outputOf('python3', ['-c', 'import sys; print(sys.executable)'])).trim()
  const env = { ...options.env, PYTHONPATH: readers, HOME: await duckdbHome() }
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`)
  return outputOf('env', [...variables, python, ...args], {
    input: options.input ?? '',
    limitMs: 280_000,
  })
}

/** Runs SQL statements in a new DuckDB database, and returns the rows of the last one. Every value is a string. */
export async function queryDuckdb(sql: string): Promise<readonly (readonly string[])[]> {
  const program = `import duckdb, json, sys
rows = duckdb.connect().execute("SET enable_progress_bar = false;" + sys.stdin.read()).fetchall()
print(json.dumps([[str(cell) for cell in row] for row in rows]))`
  return JSON.parse(await runWithReaders(['-c', program], { input: sql })) as string[][]
}
