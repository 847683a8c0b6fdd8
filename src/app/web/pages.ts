/**
 * Serves the console's static files from `dist/console`. They contain no cluster data, so they need no authentication.
 */
import { execFile } from 'node:child_process'
import { glob, readFile, stat } from 'node:fs/promises'
import { extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { HttpError, type RouteFamily, type WebResponse } from '../../protocol/http/routes.ts'
import { type ClusterAccess } from './cluster-access.ts'

/** The source file and its bundle are at the same depth. */
const root = fileURLToPath(new URL('../../../', import.meta.url))
const directory = join(root, 'dist/console')
const types: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
}

/** The console build in progress. Builds happen only in a source checkout. */
let building: Promise<void> | undefined

export const pages: RouteFamily<ClusterAccess> = {
  audience: 'page',
  contentType: 'application/json',
  errorBody: ({ code, message }) => ({ error: { code, message, isRetriable: false } }),
  routes: [
    {
      method: 'GET',
      path: '/',
      handle: async () => {
        building ??= rebuildIfStale().finally(() => {
          building = undefined
        })
        await building
        return fileOf('index.html')
      },
    },
    {
      method: 'GET',
      path: '/assets/{name}',
      handle: async ({ params: { name = '' } }) => {
        if (!/^console-[\da-f]+\.(js|css)$/.test(name)) throw missing(name)
        // The file name contains a content hash.
        return {
          ...(await fileOf(name)),
          headers: { 'cache-control': 'max-age=31536000, immutable' },
        }
      },
    },
  ],
}

async function fileOf(name: string): Promise<WebResponse> {
  const bytes = await readFile(join(directory, name)).catch(async () =>
    Promise.reject(missing(name)),
  )
  return { bytes, type: types[extname(name)] ?? '' }
}

/**
 * Rebuilds the console if its sources are newer than the build. Only a checkout has both the sources and the bundler.
 */
async function rebuildIfStale(): Promise<void> {
  const changedAtMs = async (path: string): Promise<number> =>
    (await stat(path).catch(() => undefined))?.mtimeMs ?? 0
  if ((await changedAtMs(join(root, 'node_modules/rolldown'))) === 0) return
  const paths = await Array.fromAsync(glob('src/**/console{.tsx,/**}', { cwd: root }))
  const times = await Promise.all(paths.map(async (path) => changedAtMs(join(root, path))))
  if (Math.max(0, ...times) <= (await changedAtMs(join(directory, 'index.html')))) return
  await promisify(execFile)(process.execPath, [join(root, 'scripts/entry/pages.js')], {
    timeout: 60_000,
  })
}

function missing(name: string): HttpError {
  return new HttpError(404, 'NOT_FOUND', `Console file ${name.slice(0, 100)} was not found.`)
}
