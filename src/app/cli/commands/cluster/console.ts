/**
 * `sluice console`: finds the HTTP port of a node, creates a session if the command has credentials, and opens the
 * console in a browser.
 */
import { spawn } from 'node:child_process'
import { request as plainRequest } from 'node:http'
import { request as secureRequest } from 'node:https'
import { text } from 'node:stream/consumers'
import { type Command } from 'commander'
import { isLoopbackHost } from '../../../../base/listener-name.ts'
import { addressText, parseAddresses } from '../../../../client/core/address.ts'
import { readState } from '../../../local-cluster/state-file.ts'
import { CommandError } from '../../../operations/failure.ts'
import { defaultHttpPort } from '../../../operations/http-address.ts'
import { type GlobalOptions, Shell } from '../../shell.ts'
import { clientTls } from '../../tls.ts'

interface ConsoleOptions {
  readonly dir?: string
  readonly open: boolean
}

const localDirs = ['.sluice/cluster', '.sluice/dev']
const defaultTimeoutMs = 3000

const help = `
The default address is a node of the local cluster, or else port ${defaultHttpPort} on the hosts of --bootstrap.

Examples:
  sluice console
  sluice console --no-open                                    # only print the URL
  sluice console kafka-1.example.com:7080 --tls --user ann    # open it logged in as ann`

export function addCommand(program: Command): void {
  program
    .command('console [address]')
    .description('Open the web console in a browser.')
    .option('--dir <dir>', 'directory of a local cluster')
    .option('--no-open', 'print the URL without opening a browser')
    .addHelpText('after', help)
    .action(async (address: string | undefined, options: ConsoleOptions, command: Command) => {
      const shell = Shell.of(command)
      const hasBootstrap = command.optsWithGlobals()['bootstrap'] !== undefined
      const addresses =
        address === undefined
          ? await candidateAddresses(shell.options, options, hasBootstrap)
          : [address]
      const url = await consoleUrl(addresses, shell.options)
      shell.printResult({ url }, url)
      if (options.open && !shell.options.json && !(await openBrowser(url)))
        shell.note('Could not open a browser. Open the URL manually.')
    })
}

/** The addresses to try. A local cluster is preferred unless --bootstrap names a different cluster. */
async function candidateAddresses(
  { bootstrap }: GlobalOptions,
  { dir }: ConsoleOptions,
  hasBootstrap: boolean,
): Promise<readonly string[]> {
  const parsed = parseAddresses(bootstrap)
  if (!parsed.ok) throw new CommandError('USAGE', parsed.message)
  const named = parsed.addresses
    .map(addressText)
    .map((each) => each.replace(/^localhost:/, '127.0.0.1:'))
  const states = await Promise.all((dir === undefined ? localDirs : [dir]).map(readState))
  if (dir !== undefined && states[0] === undefined)
    throw new CommandError('FAILED', `There is no cluster in ${dir}.`)
  const local = states.flatMap((state) => {
    const brokers = state?.nodes.filter(({ ports }) => ports.grpc !== undefined) ?? []
    const isSelected =
      dir !== undefined ||
      !hasBootstrap ||
      brokers.some(({ ports }) => named.includes(`127.0.0.1:${ports.grpc ?? 0}`))
    return isSelected ? brokers.map(({ ports }) => `127.0.0.1:${ports.http}`) : []
  })
  return local.length > 0
    ? local
    : [...new Set(parsed.addresses.map(({ host }) => addressText({ host, port: defaultHttpPort })))]
}

/** The URL of the first address that responds, with a session token if the command has credentials. */
async function consoleUrl(addresses: readonly string[], options: GlobalOptions): Promise<string> {
  const { login, tls } = options
  const authorization =
    login &&
    ('token' in login
      ? `Bearer ${login.token()}`
      : `Basic ${Buffer.from(`${login.username}:${login.password}`).toString('base64')}`)
  let failure = ''
  for (const address of addresses) {
    const url = URL.parse(
      `${/^https?:\/\//.test(address) ? '' : tls === undefined ? 'http://' : 'https://'}${address.replace(/\/?$/, '/')}`,
    )
    if (url === null)
      throw new CommandError('USAGE', `The address must be host:port or a URL, not '${address}'.`)
    // The node would reject plaintext credentials too, but only after they had crossed the network.
    const isPrivate = url.protocol === 'https:' || isLoopbackHost(url.hostname)
    if (authorization !== undefined && !isPrivate && !options.allowPlaintextCredentials)
      throw new CommandError(
        'USAGE',
        `Credentials are sent to ${url.host} only over TLS. Add --tls or --tls-ca FILE, or omit the credentials.`,
      )
    const body = await requestSession(url, options, authorization).catch((cause: unknown) => {
      failure = cause instanceof Error ? cause.message : String(cause)
    })
    if (body === undefined) continue
    if (authorization === undefined) return url.href
    const { token, error } = (body.startsWith('{') ? JSON.parse(body) : {}) as {
      token?: string
      error?: { message: string }
    }
    if (token === undefined)
      throw new CommandError('FAILED', error?.message ?? `${url.host} has no console yet.`)
    return `${url.href}#session=${token}`
  }
  throw new CommandError(
    'FAILED',
    `No console responds at ${addresses.join(', ')} (${failure}). Specify the http.listener address of a node, or start a cluster: sluice cluster up`,
  )
}

/** Creates a session, or without credentials only checks that the server responds. Returns the response body. */
async function requestSession(
  url: URL,
  { tls, timeoutMs = defaultTimeoutMs }: GlobalOptions,
  authorization: string | undefined,
): Promise<string> {
  const send = url.protocol === 'https:' ? secureRequest : plainRequest
  const requestOptions = {
    ...(clientTls(tls) as { ca?: string }),
    agent: false,
    signal: AbortSignal.timeout(timeoutMs),
  }
  return new Promise((resolve, reject) => {
    const request =
      authorization === undefined
        ? send(new URL('livez', url), requestOptions)
        : send(new URL('api/v1/session', url), {
            ...requestOptions,
            method: 'POST',
            headers: { authorization },
          })
    request.on('response', (response) => {
      text(response).then(resolve, reject)
    })
    request.on('error', reject).end()
  })
}

/** Returns false if the browser could not be started. */
async function openBrowser(url: string): Promise<boolean> {
  const program = process.env['BROWSER'] ?? (process.platform === 'darwin' ? 'open' : 'xdg-open')
  const child = spawn(program, [url], { stdio: 'ignore', detached: true })
  child.unref()
  return new Promise((resolve) => {
    child
      .once('spawn', () => {
        resolve(true)
      })
      .once('error', () => {
        resolve(false)
      })
  })
}
