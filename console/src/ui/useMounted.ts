import { useEffect, useRef } from 'react';

/** Returns a function that tells a running action whether its component is still shown. */
export function useMounted(): () => boolean {
  const mounted = useRef(false);
  useEffect(() => {
    mounted.current = true;
    return () => {
      mounted.current = false;
    };
  }, []);
  return () => mounted.current;
}
