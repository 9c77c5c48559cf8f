import{Yd as r,_d as s}from"./chunk-AXP36AY5.js";function l(o,n,t){let{client:e}=s();return r(async i=>n?e.admin("GET",o,{},{signal:i}):null,[e,o,n],{refreshMs:t})}export{l as a};
