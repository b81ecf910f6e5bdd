/** The stored summary of an attachment. */
export interface MailAttachment {
  readonly name: string;
  readonly bytes: number;
  /** In hexadecimal. The sender can use it to verify that the file arrived intact. */
  readonly sha256: string;
}

/** An e-mail received over SMTP. */
export interface Mail {
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly subject: string;
  readonly text: string;
  readonly html: string;
  readonly attachments: readonly MailAttachment[];
  readonly receivedAt: string;
}
