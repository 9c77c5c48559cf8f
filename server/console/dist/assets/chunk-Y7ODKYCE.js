import{Ud as r,ce as s}from"./chunk-HPA7TAQK.js";function l(o,n,t){let{client:e}=r();return s(async i=>n?e.admin("GET",o,{},{signal:i}):null,[e,o,n],{refreshMs:t})}export{l as a};
