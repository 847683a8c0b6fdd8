/** Turns the global options `--tls`, `--tls-ca`, `--tls-cert` and `--tls-key` into the TLS options of a client. */
import { decodeLeniently } from '../../host/system/text-file.ts'
import { type TlsOptions } from '../sdk/client-tls.ts'
import { clientVariables } from '../config/client-variables.ts'
import { CommandError } from '../operations/failure.ts'
import { readSecret } from './credentials.ts'

/** Paths of PEM files. */
export interface TlsFiles {
  readonly ca?: string
  readonly cert?: string
  readonly key?: string
}

/** Returns the files named by the global options, or undefined if no TLS option is set. */
export function tlsFilesOf(options: Readonly<Record<string, unknown>>): TlsFiles | undefined {
  const names = { tlsCa: 'ca', tlsCert: 'cert', tlsKey: 'key' } as const
  const given = Object.entries(names).filter(([option]) => typeof options[option] === 'string')
  if (given.length === 0 && options['tls'] !== true) return undefined
  return Object.fromEntries(given.map(([option, name]) => [name, options[option]]))
}

/** Reads the files into the client's `tls` option. The key may be in the certificate file. */
export function clientTls(files: TlsFiles | undefined): TlsOptions | undefined {
  if (files === undefined) return undefined
  const { ca, cert, key } = files
  const passphrase = process.env[clientVariables.tlsKeyPassword]
  return {
    ...(ca !== undefined && { ca: readPem(ca) }),
    ...(cert !== undefined && { cert: readPem(cert) }),
    ...(key !== undefined && { key: readPem(key) }),
    ...(passphrase !== undefined && { passphrase }),
  }
}

function readPem(path: string): string {
  const text = decodeLeniently(readSecret(path))
  if (text.includes('-----BEGIN ')) return text
  throw new CommandError(
    'USAGE',
    `The file ${path} is not PEM. To convert PKCS12, run openssl pkcs12 -in ${path} -out user.pem, and put the new file's password in SLUICE_TLS_KEY_PASSWORD.`,
  )
}
