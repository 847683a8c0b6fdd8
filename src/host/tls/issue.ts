/**
 * Creates a certificate authority (CA) and issues X.509 certificates (RFC 5280), for `sluice cert` and for tests. Keys
 * use the P-256 curve. Each certificate is valid for both server and client authentication, because a node uses its
 * certificate in both directions.
 */
import {
  createHash,
  createPrivateKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from 'node:crypto'
import { isIPv4, isIPv6 } from 'node:net'
import { domainToASCII } from 'node:url'
import { utf8 } from '../../base/bytes.ts'
import { element, elementsOf, firstElement, objectId } from '../../protocol/core/certificate/der.ts'
import { subjectElement } from '../../protocol/core/certificate/distinguished-name.ts'
import { CertificateError } from './keystore.ts'

/** A certificate and its key, each as PEM. */
export interface IssuedCertificate {
  readonly certificate: string
  readonly key: string
}

export interface CertificateSpec {
  /** The common name. */
  readonly name: string
  readonly nowMs: number
  readonly validMs: number
}

interface Signer {
  readonly name: Uint8Array
  readonly key: KeyObject
}

/** Certificates are backdated by this much, for hosts whose clocks are behind. */
const backdateMs = 3_600_000
const nameLengthMax = 64
const derTrue = Uint8Array.of(0x01, 1, 0xff)

const sequence = (...parts: readonly Uint8Array[]): Uint8Array => element(0x30, ...parts)

/** Creates a self-signed CA. Throws `CertificateError`. */
export function createCa(spec: CertificateSpec): IssuedCertificate {
  return issue(spec, undefined, [
    extension('2.5.29.19', sequence(derTrue), derTrue), // basicConstraints: CA
    extension('2.5.29.15', Uint8Array.of(0x03, 2, 1, 0x06), derTrue), // keyUsage: keyCertSign, cRLSign
  ])
}

/**
 * Issues a certificate. `hosts` are its subject alternative names, which a client certificate does not need. Throws
 * `CertificateError`.
 */
export function issueCertificate(
  ca: IssuedCertificate,
  spec: CertificateSpec & { readonly hosts: readonly string[] },
): IssuedCertificate {
  const { signer, keyId } = signerOf(ca, spec.nowMs)
  const uses = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'].map(objectId) // serverAuth, clientAuth
  const hosts = spec.hosts.map(hostElement)
  return issue(spec, signer, [
    extension('2.5.29.35', sequence(element(0x80, keyId))), // authorityKeyIdentifier
    extension('2.5.29.15', Uint8Array.of(0x03, 2, 7, 0x80), derTrue), // keyUsage: digitalSignature
    extension('2.5.29.37', sequence(...uses)),
    ...(hosts.length === 0 ? [] : [extension('2.5.29.17', sequence(...hosts))]),
  ])
}

/** Without a signer, the certificate is self-signed. */
function issue(
  { name, nowMs, validMs }: CertificateSpec,
  signer: Signer | undefined,
  extensions: readonly Uint8Array[],
): IssuedCertificate {
  if (name === '' || name.length > nameLengthMax)
    throw new CertificateError(
      `The common name of a certificate must have 1 to ${nameLengthMax} characters.`,
    )
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const subject = sequence(element(0x31, sequence(objectId('2.5.4.3'), element(0x0c, utf8(name)))))
  const issuer = signer ?? { name: subject, key: privateKey }
  const algorithm = algorithmOf(issuer.key)
  const signed = sequence(
    element(0xa0, Uint8Array.of(0x02, 1, 2)), // version 3
    element(0x02, Uint8Array.of(1), randomBytes(16)), // the first byte keeps the serial number positive
    algorithm,
    issuer.name,
    sequence(timeElement(nowMs - backdateMs), timeElement(nowMs + validMs)),
    subject,
    publicKey.export({ type: 'spki', format: 'der' }),
    element(
      0xa3,
      sequence(extension('2.5.29.14', element(0x04, keyIdOf(publicKey))), ...extensions),
    ),
  )
  const signature = element(0x03, Uint8Array.of(0), sign('sha256', signed, issuer.key))
  return {
    certificate: new X509Certificate(sequence(signed, algorithm, signature)).toString(),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
  }
}

function signerOf(
  ca: IssuedCertificate,
  nowMs: number,
): { readonly signer: Signer; readonly keyId: Uint8Array } {
  let certificate: X509Certificate
  let key: KeyObject
  try {
    certificate = new X509Certificate(ca.certificate)
    key = createPrivateKey({ key: ca.key, passphrase: '' })
  } catch (cause) {
    throw new CertificateError(
      'The CA needs a certificate and an unencrypted private key, both in PEM format.',
      { cause },
    )
  }
  if (!certificate.ca || !certificate.checkPrivateKey(key))
    throw new CertificateError(
      'The certificate is not a CA certificate, or the key does not match it.',
    )
  if (certificate.validToDate.getTime() <= nowMs)
    throw new CertificateError(
      `The CA certificate expired on ${certificate.validToDate.toISOString()}.`,
    )
  const name = subjectElement(certificate.raw).encoded
  return { signer: { name, key }, keyId: keyIdOf(certificate.publicKey) }
}

function algorithmOf({ asymmetricKeyType: type }: KeyObject): Uint8Array {
  if (type === 'ec') return sequence(objectId('1.2.840.10045.4.3.2'))
  if (type === 'rsa') return sequence(objectId('1.2.840.113549.1.1.11'), element(0x05))
  throw new CertificateError(`The CA key is ${type ?? ''}, but must be EC or RSA.`)
}

/** Returns the key identifier: the SHA-1 of the public key bits, as OpenSSL computes it (RFC 5280 §4.2.1.2). */
function keyIdOf(key: KeyObject): Uint8Array {
  const [, bits] = elementsOf(firstElement(key.export({ type: 'spki', format: 'der' })).value)
  return createHash('sha1')
    .update(bits?.value.subarray(1) ?? '')
    .digest()
}

function extension(id: string, value: Uint8Array, ...critical: readonly Uint8Array[]): Uint8Array {
  return sequence(objectId(id), ...critical, element(0x04, value))
}

/** Encodes a time as UTCTime (two-digit year) before 2050, and as GeneralizedTime from then on. */
function timeElement(ms: number): Uint8Array {
  const digits = `${new Date(ms).toISOString().replaceAll(/\D/g, '').slice(0, 14)}Z`
  return digits < '2050' ? element(0x17, utf8(digits.slice(2))) : element(0x18, utf8(digits))
}

function hostElement(host: string): Uint8Array {
  if (isIPv4(host)) return element(0x87, Uint8Array.from(host.split('.'), Number))
  if (isIPv6(host) && !host.includes('%')) return element(0x87, ipv6Bytes(host))
  const name = /[\s/:?#]/.test(host) ? '' : domainToASCII(host)
  if (/^(\*\.)?[\w-]+(\.[\w-]+)*$/.test(name) && !isIPv4(name)) return element(0x82, utf8(name))
  throw new CertificateError(
    `${JSON.stringify(host)} is not a valid host: specify a host name or an IP address, without a port.`,
  )
}

function ipv6Bytes(address: string): Uint8Array {
  // `URL` normalizes every group to hexadecimal, including an embedded IPv4 address.
  const halves = new URL(`http://[${address}]`).hostname.slice(1, -1).split('::')
  const [left = '', right = ''] = halves.map((half) =>
    half
      .split(':')
      .map((part) => part.padStart(4, '0'))
      .join(''),
  )
  return Buffer.from(left + right.padStart(32 - left.length, '0'), 'hex')
}
