import{Td as r,Vd as s}from"./chunk-BOXOOE3J.js";function l(o,n,t){let{client:e}=s();return r(async i=>n?e.admin("GET",o,{},{signal:i}):null,[e,o,n],{refreshMs:t})}export{l as a};
