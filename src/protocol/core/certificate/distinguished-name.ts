/**
 * Formats a certificate's subject like Java's `X500Principal.getName()` (RFC 2253), because that is how Kafka ACLs name
 * principals: `CN=alice,OU=sales,O=Example`, most specific attribute first.
 */
import { MalformedBytesError } from '../../../base/bytes.ts'
import { type DerElement, elementsOf, firstElement, objectIdOf } from './der.ts'

/** The attribute types that have a keyword in RFC 2253. All others are written as OIDs. */
const keywords: Readonly<Record<string, string>> = {
  '2.5.4.3': 'CN',
  '2.5.4.6': 'C',
  '2.5.4.7': 'L',
  '2.5.4.8': 'ST',
  '2.5.4.9': 'STREET',
  '2.5.4.10': 'O',
  '2.5.4.11': 'OU',
  '0.9.2342.19200300.100.1.25': 'DC',
  '0.9.2342.19200300.100.1.1': 'UID',
}

/**
 * Tags of the ASN.1 string types: UTF8String, PrintableString, T61String, IA5String, GeneralString, UniversalString,
 * BMPString.
 */
const stringTags = [0x0c, 0x13, 0x14, 0x16, 0x1b, 0x1c, 0x1e]
const explicitVersionTag = 0xa0

/** Returns the subject name of a DER certificate. Throws `MalformedBytesError`. */
export function subjectOf(certificate: Uint8Array): string {
  return distinguishedName(subjectElement(certificate).value)
}

/** Returns the subject of a DER certificate as an encoded element. */
export function subjectElement(certificate: Uint8Array): DerElement {
  const [signed] = elementsOf(firstElement(certificate).value)
  const parts = elementsOf(signed?.value ?? certificate)
  // An X.509 v1 certificate has no version field.
  const subject = parts[parts[0]?.tag === explicitVersionTag ? 5 : 4]
  if (subject === undefined) throw new MalformedBytesError('a certificate without a subject')
  return subject
}

/** Formats an X.501 name, which is a sequence of sets. Most sets have a single attribute. */
export function distinguishedName(name: Uint8Array): string {
  return elementsOf(name)
    .toReversed()
    .map(({ value: set }) => elementsOf(set).map(attributeOf).join('+'))
    .join(',')
}

function attributeOf({ value: attribute }: { readonly value: Uint8Array }): string {
  const [type, value] = elementsOf(attribute)
  if (type === undefined || value === undefined)
    throw new MalformedBytesError('a distinguished name with an attribute that has no value')
  const id = objectIdOf(type.value)
  const keyword = keywords[id]
  if (keyword !== undefined && stringTags.includes(value.tag))
    return `${keyword}=${escaped(new TextDecoder().decode(value.value))}`
  const hex = value.encoded.toHex()
  return `${keyword ?? id}=#${hex}`
}

function escaped(text: string): string {
  return text
    .replaceAll(/[,=+<>#;"\\]/g, '\\$&')
    .replaceAll('\0', '\\00')
    .replaceAll(/^[ \r]+|[ \r]+$/g, (blanks) => blanks.replaceAll(/./gs, '\\$&'))
}
