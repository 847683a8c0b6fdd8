/**
 * Parses a keystore or truststore file in PEM or PKCS12 format. Java's JKS and JCEKS formats are rejected with
 * instructions for converting them.
 */
import { isTruncated } from '../../protocol/core/certificate/der.ts'
import { type PemParts, pemPartsOf } from '../../protocol/core/certificate/pem.ts'
import { LegacyEncryptionError, readPkcs12 } from './pkcs12.ts'

/** A certificate or key is unusable. The message is written for the operator. */
export class CertificateError extends Error {
  override readonly name = 'CertificateError'
}

/** The magic numbers of JKS and JCEKS files. */
const javaMagics = ['feedfeed', 'cececece']

/** Returns the certificates and keys of a file. `password` applies to PKCS12. Throws `CertificateError`. */
export function parseKeystore(path: string, bytes: Buffer, password: string): PemParts {
  if (javaMagics.includes(bytes.subarray(0, 4).toString('hex'))) {
    const target = `${path.replace(/\.\w+$/, '')}.p12`
    throw new CertificateError(
      `${path} is a JKS keystore, which is not supported. Convert it and use the new file: keytool -importkeystore -srckeystore ${path} -destkeystore ${target} -deststoretype PKCS12`,
    )
  }
  const parts = bytes[0] === 0x30 ? parsePkcs12(path, bytes, password) : pemPartsOf(asciiOf(bytes))
  if (parts.certificates.length > 0 || parts.keys.length > 0) return parts
  throw new CertificateError(`${path} has neither a certificate nor a key in PEM or PKCS12.`)
}

/**
 * PEM is ASCII, and text outside its markers is ignored (RFC 7468). Without its zero bytes, a file therefore reads the same
 * in UTF-8, UTF-16 and Latin-1, and the SDK needs no decoder.
 */
function asciiOf(bytes: Buffer): string {
  return bytes.toString('latin1').replaceAll('\0', '')
}

function parsePkcs12(path: string, bytes: Buffer, password: string): PemParts {
  if (isTruncated(bytes))
    throw new CertificateError(
      `${path} is a truncated PKCS12 file: it ends after ${bytes.length} bytes. Copy or export it again.`,
    )
  try {
    return readPkcs12(bytes, password)
  } catch (cause) {
    const convert = `openssl pkcs12 -legacy -in ${path} -nodes -out ${path.replace(/\.\w+$/, '')}.pem`
    const reason =
      cause instanceof LegacyEncryptionError
        ? `uses legacy encryption. Convert it and use the new file: ${convert}`
        : 'cannot be read as PKCS12: check its password.'
    throw new CertificateError(`${path} ${reason}`, { cause })
  }
}
