import { type RefObject, useEffect, useRef } from 'react';

/** Lets a request that outlasts its component find out whether the component is still on the screen. */
export function useMounted(): RefObject<boolean> {
  const isMounted = useRef(true);
  useEffect(() => {
    isMounted.current = true;
    return () => void (isMounted.current = false);
  }, []);
  return isMounted;
}
