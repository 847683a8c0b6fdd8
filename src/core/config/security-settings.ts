/**
 * Settings of encryption, under Kafka's names. `listener.name.NAME.` before one of them sets it for one listener alone.
 * A node uses those of a listener in both directions: for connections that it takes there, and for its own to the same
 * listener of other nodes.
 */
import { choice, list, secret, text } from './define.ts'

export const securitySettings = {
  'ssl.keystore.location': text(
    'static',
    '',
    'File with the node’s certificate and its key, PEM or PKCS12; read again for new connections when it changes.',
  ),
  'ssl.key.location': text(
    'static',
    '',
    'PEM file with the key, where the file of the certificate lacks it: tls.key beside tls.crt. Read again as that is.',
  ),
  'ssl.keystore.password': secret('static', 'Password of a PKCS12 file with certificate and key.'),
  'ssl.keystore.certificate.chain': text(
    'static',
    '',
    'The node’s certificate and its intermediate ones as PEM text, in place of the file.',
  ),
  'ssl.keystore.key': secret('static', 'The key of that certificate as PEM text.'),
  'ssl.key.password': secret('static', 'Password of a key in PEM.'),
  'ssl.truststore.location': text(
    'static',
    '',
    'File with the certificates of trusted authorities, PEM or PKCS12; default: those that Node.js trusts.',
  ),
  'ssl.truststore.password': secret('static', 'Password of a PKCS12 file with authorities.'),
  'ssl.truststore.certificates': text(
    'static',
    '',
    'Certificates of trusted authorities as PEM text, in place of the file.',
  ),
  'ssl.client.auth': choice(
    'static',
    'none',
    ['none', 'requested', 'required'],
    'Whether clients show a certificate: never, if they have one, or always.',
  ),
  'ssl.enabled.protocols': list(
    'static',
    ['TLSv1.2', 'TLSv1.3'],
    'The versions of TLS that connections may have: TLSv1.2, TLSv1.3. Older ones never count.',
  ),
  'ssl.cipher.suites': list(
    'static',
    [],
    'The cipher suites that connections may have, by their names in the standard; empty: those that Node.js takes.',
  ),
  'ssl.principal.mapping.rules': text(
    'static',
    'DEFAULT',
    'The principal for the name in a client’s certificate, by Kafka’s rules: RULE:^CN=(.*?),.*$/$1/,DEFAULT.',
  ),
  'ssl.endpoint.identification.algorithm': choice(
    'static',
    'https',
    ['https', ''],
    'https: nodes check that the certificate of a node that they call names its host; empty: they do not.',
  ),
} as const
