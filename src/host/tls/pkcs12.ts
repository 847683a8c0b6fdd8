/**
 * Parses password-protected PKCS12 files as Java 17 and OpenSSL 3 write them. Node's own PKCS12 support is not used,
 * because it trusts every CA in the keystore and cannot read a file that has no key.
 */
import {
  createDecipheriv,
  createPrivateKey,
  type KeyObject,
  pbkdf2Sync,
  X509Certificate,
} from 'node:crypto'
import {
  type DerElement,
  elementsOf,
  firstElement,
  objectIdOf,
} from '../../protocol/core/certificate/der.ts'
import { pemOf, type PemParts } from '../../protocol/core/certificate/pem.ts'
import { MalformedBytesError } from '../../base/bytes.ts'

const pkcs = '1.2.840.113549.1'
const encryptedType = `${pkcs}.7.6`
const keyBag = `${pkcs}.12.10.1.1`
const shroudedKeyBag = `${pkcs}.12.10.1.2`
const certificateBag = `${pkcs}.12.10.1.3`
const passwordScheme = `${pkcs}.5.13`

const hashes: Readonly<Record<string, string>> = {
  '1.2.840.113549.2.7': 'sha1',
  '1.2.840.113549.2.9': 'sha256',
  '1.2.840.113549.2.10': 'sha384',
  '1.2.840.113549.2.11': 'sha512',
}
const ciphers: Readonly<Record<string, { readonly name: string; readonly keyBytes: number }>> = {
  '2.16.840.1.101.3.4.1.2': { name: 'aes-128-cbc', keyBytes: 16 },
  '2.16.840.1.101.3.4.1.22': { name: 'aes-192-cbc', keyBytes: 24 },
  '2.16.840.1.101.3.4.1.42': { name: 'aes-256-cbc', keyBytes: 32 },
}

/** The file uses an encryption scheme that is not supported here. */
export class LegacyEncryptionError extends Error {}

/**
 * Returns the certificates and keys of a file, starting with the certificate that matches the first key. Throws if the
 * password is wrong.
 */
export function readPkcs12(bytes: Uint8Array, password: string): PemParts {
  const file = elementsOf(firstElement(bytes).value)
  const safes = elementsOf(firstElement(contentOf(file[1]).value).value)
  const bags = safes.flatMap((safe) => elementsOf(firstElement(decryptSafe(safe, password)).value))
  const certificates: X509Certificate[] = []
  const keys: KeyObject[] = []
  for (const { value } of bags) {
    const [id, bagValue] = elementsOf(value)
    if (id === undefined || bagValue === undefined) continue
    const type = objectIdOf(id.value)
    if (type === certificateBag) {
      const certificate = contentOf(firstElement(bagValue.value))
      certificates.push(new X509Certificate(certificate.value))
    } else if (type === keyBag || type === shroudedKeyBag) {
      const key = Buffer.from(bagValue.value)
      const secret = type === keyBag ? {} : { passphrase: password }
      keys.push(createPrivateKey({ key, format: 'der', type: 'pkcs8', ...secret }))
    }
  }
  const [key] = keys
  const matchesKey = (certificate: X509Certificate): boolean =>
    key !== undefined && certificate.checkPrivateKey(key)
  const ordered = certificates.toSorted(
    (one, other) => Number(matchesKey(other)) - Number(matchesKey(one)),
  )
  return {
    certificates: ordered.map(({ raw }) => pemOf('CERTIFICATE', raw.toString('base64'))),
    keys: keys.map((one) => one.export({ format: 'pem', type: 'pkcs8' })),
  }
}

/** The value in `{ type, [0] { value } }`. */
function contentOf(typed: DerElement | undefined): DerElement {
  const [, content] = elementsOf(required(typed).value)
  return firstElement(required(content).value)
}

/** Returns the decrypted bags of one safe. */
function decryptSafe(safe: DerElement, password: string): Uint8Array {
  const [type] = elementsOf(safe.value)
  const content = contentOf(safe)
  if (objectIdOf(required(type).value) !== encryptedType) return content.value
  const [, encrypted] = elementsOf(content.value)
  const [, scheme, bytes] = elementsOf(required(encrypted).value)
  return decrypt(required(scheme), required(bytes).value, password)
}

/** Decrypts with PBES2 (RFC 8018): PBKDF2 derives the key from the password, and the cipher is AES. */
function decrypt(scheme: DerElement, bytes: Uint8Array, password: string): Uint8Array {
  const [id, parameters] = elementsOf(scheme.value)
  if (objectIdOf(required(id).value) !== passwordScheme) throw new LegacyEncryptionError()
  const [derivation, encryption] = elementsOf(required(parameters).value).map(({ value }) =>
    elementsOf(value),
  )
  const [salt, rounds, ...more] = elementsOf(required(derivation?.[1]).value)
  const hashId = more.find(({ tag }) => tag === 0x30) // An optional key length, which the cipher also implies, may come first.
  const hash = hashId === undefined ? 'sha1' : hashes[objectIdOf(firstElement(hashId.value).value)]
  const cipher = ciphers[objectIdOf(required(encryption?.[0]).value)]
  if (hash === undefined || cipher === undefined) throw new LegacyEncryptionError()
  const roundCount = required(rounds).value.reduce((count, byte) => count * 256 + byte, 0)
  const key = pbkdf2Sync(password, required(salt).value, roundCount, cipher.keyBytes, hash)
  const decipher = createDecipheriv(cipher.name, key, required(encryption?.[1]).value)
  return Buffer.concat([decipher.update(bytes), decipher.final()])
}

function required<T>(element: T | undefined): T {
  if (element === undefined) throw new MalformedBytesError('a part of the file is missing')
  return element
}
