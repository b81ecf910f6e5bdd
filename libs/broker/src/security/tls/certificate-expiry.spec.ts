import { describe, expect, it } from '@jest/globals';
import type { Clock } from '@trunkline/kernel';
import { RecordingLogger } from '@trunkline/test-support';
import { CertificateExpiry } from './certificate-expiry.js';

const DAY_MS = 86_400_000;

function certificateOf(days: number) {
  let nowMs = 0;
  const logger = new RecordingLogger();
  const validity = { store: 'keystore', fromMs: 0, untilMs: days * DAY_MS } as const;
  const expiry = new CertificateExpiry('SSL', () => [validity], { clock: { nowMs: () => nowMs } as Clock, logger });
  return (day: number) => {
    nowMs = day * DAY_MS;
    expiry.warn();
    return { warnings: logger.lines.length, isExpiring: expiry.stats()[0]?.isExpiring, problems: expiry.problems() };
  };
}

describe('certificate expiry', () => {
  it('is logged daily for two weeks, and then shows in health', () => {
    const on = certificateOf(365);
    expect(on(350)).toEqual({ warnings: 0, isExpiring: false, problems: [] });
    expect(on(352)).toEqual({ warnings: 1, isExpiring: true, problems: [] });
    expect(on(352.5).warnings).toBe(1);
    expect(on(353).warnings).toBe(2);
    expect(on(366)).toEqual({
      warnings: 3,
      isExpiring: true,
      problems: ['the certificate of listener SSL has expired'],
    });
  });

  it('gives a short-lived certificate time to be renewed', () => {
    const on = certificateOf(1);
    expect(on(0.7).isExpiring).toBe(false);
    expect(on(0.9).isExpiring).toBe(true);
  });

  it('reports a certificate that is not valid yet', () => {
    expect(certificateOf(365)(-1).problems).toEqual(['the certificate of listener SSL is not valid yet']);
  });
});
