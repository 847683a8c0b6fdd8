/** Reads a file with certificates and keys, whichever of Java's and OpenSSL's formats it has. */
import { decodeLoosely } from '../../base/encoding.ts'
import { isCutShort } from '../../core/certificate/der.ts'
import { type PemParts, pemPartsOf } from '../../core/certificate/pem.ts'
import { OldEncryptionError, readPkcs12 } from './pkcs12.ts'

/** The certificates or the key cannot be used. The message is a sentence for who set them up. */
export class CertificateProblem extends Error {
  override readonly name = 'CertificateProblem'
}

/** The first bytes of Java's own formats, JKS and JCEKS. */
const javaStarts = ['feedfeed', 'cececece']

/** The parts of a file; `password` is for PKCS12. Throws `CertificateProblem`. */
export function partsOfStore(path: string, bytes: Buffer, password: string): PemParts {
  if (javaStarts.includes(bytes.subarray(0, 4).toString('hex'))) {
    const target = `${path.replace(/\.\w+$/, '')}.p12`
    throw new CertificateProblem(
      `${path} is a JKS keystore, which is not supported. Convert it and use the new file: keytool -importkeystore -srckeystore ${path} -destkeystore ${target} -deststoretype PKCS12`,
    )
  }
  const parts =
    bytes[0] === 0x30 ? partsOfPkcs12(path, bytes, password) : pemPartsOf(decodeLoosely(bytes))
  if (parts.certificates.length > 0 || parts.keys.length > 0) return parts
  throw new CertificateProblem(`${path} has neither a certificate nor a key in PEM or PKCS12.`)
}

function partsOfPkcs12(path: string, bytes: Buffer, password: string): PemParts {
  if (isCutShort(bytes))
    throw new CertificateProblem(
      `${path} is a truncated PKCS12 file: it ends after ${bytes.length} bytes. Copy or export it again.`,
    )
  try {
    return readPkcs12(bytes, password)
  } catch (cause) {
    const convert = `openssl pkcs12 -legacy -in ${path} -nodes -out ${path.replace(/\.\w+$/, '')}.pem`
    const why =
      cause instanceof OldEncryptionError
        ? `uses legacy encryption. Convert it and use the new file: ${convert}`
        : 'cannot be read as PKCS12: check its password.'
    throw new CertificateProblem(`${path} ${why}`, { cause })
  }
}
