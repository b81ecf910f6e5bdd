import { TextFileError, readTextFile } from '@trunkline/platform';
import { CliError } from './errors.js';

/** Reads a PEM file of certificate authorities. Node would silently ignore a file that has no certificate. */
export async function readCertificates(path: string): Promise<string> {
  const pem = await readTextFile(path, { isLenient: true }).catch((reason: unknown) => {
    if (reason instanceof TextFileError && reason.code === 'INVALID_ENCODING') return '';
    throw reason;
  });
  // OpenSSL skips a certificate whose first line is indented.
  if (/-----BEGIN (X509 |TRUSTED )?CERTIFICATE-----/.test(pem)) return pem.replace(/^[ \t]+|[ \t]+$/gm, '');
  throw new CliError(
    `${path} contains no PEM certificate; convert a DER file with "openssl x509 -inform der -in FILE"`,
  );
}
