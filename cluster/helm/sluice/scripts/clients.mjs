// Access to the Kubernetes API, as the pod's service account, and to the Sluice cluster, through the sluice command.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { request } from 'node:https'
import { resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'

const { env } = process

/** The sluice command, in the working directory of the image. */
export const command = resolve('scripts/entry/sluice.js')
export const namespacePath = `/api/v1/namespaces/${env.NAMESPACE}`
export const statefulSetPath = (name) =>
  `/apis/apps/v1/namespaces/${env.NAMESPACE}/statefulsets/${name}`

/** Runs a sluice command and returns its JSON output. */
export async function sluice(...args) {
  const options = { timeout: 120_000, maxBuffer: 2 ** 28 }
  try {
    const { stdout } = await promisify(execFile)('node', [command, ...args, '--json'], options)
    return JSON.parse(stdout)
  } catch (cause) {
    const reason = `${cause.stderr ?? ''}${cause.stdout ?? ''}`.trim() || cause.message
    throw new Error(`sluice ${args[0]} failed: ${reason}`, { cause })
  }
}

/** Reads a resource, or sends a change, by default as a merge patch. An error from the API server has the HTTP `status`. */
export async function kubernetes(path, change, method = change === undefined ? 'GET' : 'PATCH') {
  const credential = (name) => readFileSync(`${env.SERVICE_ACCOUNT_DIR}/${name}`, 'utf8')
  const sent = change === undefined ? '' : JSON.stringify(change)
  const outgoing = request({
    host: env.KUBERNETES_SERVICE_HOST,
    port: env.KUBERNETES_SERVICE_PORT,
    method,
    path,
    ca: credential('ca.crt'),
    headers: {
      authorization: `Bearer ${credential('token')}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      'content-length': Buffer.byteLength(sent),
    },
    agent: false,
    signal: AbortSignal.timeout(10_000),
  })
  const [response] = await once(outgoing.end(sent), 'response')
  const body = await text(response)
  const status = response.statusCode
  if (status >= 200 && status < 300) return JSON.parse(body)
  throw Object.assign(new Error(`${method} ${path} returned ${status}: ${body}`), { status })
}

/** Repeats `attempt` until it succeeds, and logs each new reason. Rejects after five minutes. */
export async function retry(what, attempt) {
  const deadlineMs = performance.now() + 300_000
  let reason
  for (let pauseMs = 250; ; pauseMs = Math.min(2 * pauseMs, 10_000)) {
    try {
      return await attempt()
    } catch (cause) {
      if (performance.now() > deadlineMs)
        throw new Error(`Timed out waiting for ${what}: ${cause.message}`, { cause })
      if (cause.message !== reason) console.error(`Waiting for ${what}: ${cause.message}`)
      reason = cause.message
    }
    await sleep(pauseMs)
  }
}
