import{Bd as s,zd as r}from"./chunk-X2MCYTT3.js";function l(o,n,t){let{client:e}=s();return r(async i=>n?e.admin("GET",o,{},{signal:i}):null,[e,o,n],{refreshMs:t})}export{l as a};
